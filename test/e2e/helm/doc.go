// Package helm tests the chart in packaging/helm with real Helm and a real API server.
//
// That server has no controllers and no machines, so the tests create the pods of the StatefulSet, and run them with bubblewrap: each
// has only the files of the image, its volumes and its service account. All addresses are replaced by ports on loopback.
package helm
