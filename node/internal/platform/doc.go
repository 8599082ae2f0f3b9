// Package platform groups the services that deploy apps: their files, secrets, volumes and traffic.
package platform
