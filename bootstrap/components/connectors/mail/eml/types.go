package eml

import (
	"path"
	"strings"
)

// mediaTypes replaces the table of the machine, which differs between nodes.
var mediaTypes = map[string]string{
	".csv": "text/csv", ".txt": "text/plain", ".html": "text/html", ".json": "application/json", ".xml": "application/xml",
	".pdf": "application/pdf", ".zip": "application/zip", ".png": "image/png", ".jpg": "image/jpeg",
	".xlsx": "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet",
}

// typeOf returns the media type for a file name. A mail is not sent as message/rfc822, which must not be encoded and so could change.
func typeOf(name string) string {
	if known := mediaTypes[strings.ToLower(path.Ext(name))]; known != "" {
		return known
	}
	return "application/octet-stream"
}

// extensionOf returns the end of a name for an attachment that has none, or "".
func extensionOf(mediaType string) string {
	for extension, known := range mediaTypes {
		if known == mediaType {
			return extension
		}
	}
	return map[string]string{"message/rfc822": ".eml", "text/xml": ".xml"}[mediaType]
}
