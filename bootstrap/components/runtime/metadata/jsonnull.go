package metadata

// JSONNull is set on a message for which sql has read a JSON column with the value null. It describes the content, so it has to follow that.
const JSONNull = "sql_json_null"
