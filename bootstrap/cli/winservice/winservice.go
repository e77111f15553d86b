// Package winservice installs, controls and runs a node as a Windows service. It is empty on other systems.
package winservice
