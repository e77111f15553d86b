package builtins

// BenthosMethods has the originals, with the examples that their replacements lack.
var BenthosMethods = benthosMethods
