package httpapi

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"testing"
)

// makeNonzero gives v, which may be an unexported field, a value other than zero.
func makeNonzero(v reflect.Value) {
	v = reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem()
	switch kind := v.Kind(); {
	case kind == reflect.Struct:
		for _, field := range v.Fields() {
			makeNonzero(field)
		}
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		makeNonzero(v.Index(0))
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	case kind == reflect.Func:
		v.Set(reflect.MakeFunc(v.Type(), nil))
	case kind == reflect.Interface:
		for _, sample := range []any{httptest.NewRecorder(), errors.ErrUnsupported, context.Background()} {
			if reflect.TypeOf(sample).Implements(v.Type()) {
				v.Set(reflect.ValueOf(sample))
			}
		}
	case kind == reflect.String:
		v.SetString("previous client")
	case kind == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(1)
	case v.CanUint():
		v.SetUint(1)
	}
}

// checkIsReset reports every field of req that still holds something, even in the spare capacity of the query.
func checkIsReset(t *testing.T, req *request) {
	t.Helper()
	for field, value := range reflect.ValueOf(req).Elem().Fields() {
		if field.Name != "query" {
			if !value.IsZero() {
				t.Errorf("request.%s is not zero after the reset, so the next client would inherit it", field.Name)
			}
			continue
		}
		for field, value := range value.Fields() {
			if value.IsZero() {
				continue
			}
			isEmptyBuffer := value.Kind() == reflect.Slice && value.Len() == 0 &&
				!slices.ContainsFunc(elements(value.Slice(0, value.Cap())), func(v reflect.Value) bool { return !v.IsZero() })
			if !isEmptyBuffer {
				t.Errorf("request.query.%s is not empty after the reset, so the next client would inherit it", field.Name)
			}
		}
	}
}

func elements(slice reflect.Value) (all []reflect.Value) {
	for _, element := range slice.Seq2() {
		all = append(all, element)
	}
	return all
}

// request.reset zeroes every field of the pooled request struct, except that the query may keep its emptied buffers.
func TestResetClearsEveryFieldOfARequest(t *testing.T) {
	req := new(request)
	for field, value := range reflect.ValueOf(req).Elem().Fields() {
		makeNonzero(value)
		if value.IsZero() {
			t.Fatalf("makeNonzero does not support the type of request.%s", field.Name)
		}
	}
	req.reset()
	checkIsReset(t, req)
}

// The pooled request struct is cleared after its handler has succeeded, failed or panicked, so nothing of it reaches
// the next client.
func TestARequestIsResetBeforeItIsReused(t *testing.T) {
	for name, outcome := range map[string]func(*request) error{
		"success": func(req *request) error { return req.writeJSON(http.StatusOK, []byte("{}")) },
		"error":   func(*request) error { return badArguments("rejected") },
		"panic":   func(*request) error { panic("a bug in a handler") },
	} {
		t.Run(name, func(t *testing.T) {
			a, _ := newRoutingAPI(t)
			var served *request
			a.readEndpoint.uncounted = false
			a.readEndpoint.handle = func(req *request) error {
				served = req
				return outcome(req)
			}
			a.Handler().ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/v1/znodes/a?format=json", nil))
			if served == nil {
				t.Fatal("the request did not reach its handler")
			}
			checkIsReset(t, served)
		})
	}
}
