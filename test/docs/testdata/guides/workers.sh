# TestGuideWorkersLoseNoJob runs the other examples.
example 'x-app' > shop.yaml
supnode validate shop.yaml | has 'is valid'
