package builtins

import "github.com/redpanda-data/benthos/v4/public/bloblang"

// AddMethod registers a method that Benthos lacks, unless a package of the user's program has already registered that name. A later
// registration replaces the method, so the user's wins in any order of initialisation. It panics if the definition is wrong.
func AddMethod(name string, spec *bloblang.PluginSpec, constructor bloblang.MethodConstructorV2) {
	if methodNamed(name) == nil {
		bloblang.MustRegisterMethodV2(name, spec, constructor)
	}
}

// AddQueryMethod is AddMethod for a method of arrays whose parameter is a query for each element.
func AddQueryMethod(name string, method func(elements []any, query func(element any) (any, error)) (any, error)) {
	if methodNamed(name) == nil {
		registerWithQuery(name, "query", false, method)
	}
}

// addedVersion marks the methods of AddNamingMethod.
const addedVersion = "understudy"

// AddNamingMethod is AddMethod for a method whose errors name its target, as with ReplaceMethod.
func AddNamingMethod(name string, spec *bloblang.PluginSpec, constructor bloblang.MethodConstructorV2) {
	if methodNamed(name) == nil {
		ReplaceMethod(name, spec.Version(addedVersion), constructor)
	}
}

// IsAdded reports whether a method comes from AddNamingMethod, and not from the user's program.
func IsAdded(name string) bool {
	view := methodNamed(name)
	return view != nil && view.TemplateData().Version == addedVersion
}

func methodNamed(name string) (found *bloblang.MethodView) {
	bloblang.GlobalEnvironment().WalkMethods(func(other string, view *bloblang.MethodView) {
		if other == name {
			found = view
		}
	})
	return found
}

// AddFunction is AddMethod for a function.
func AddFunction(name string, spec *bloblang.PluginSpec, constructor bloblang.FunctionConstructorV2) {
	taken := false
	bloblang.GlobalEnvironment().WalkFunctions(func(other string, _ *bloblang.FunctionView) { taken = taken || other == name })
	if !taken {
		bloblang.MustRegisterFunctionV2(name, spec, constructor)
	}
}
