package value

import (
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"strconv"
	"strings"
)

var (
	// quantityText is a number and the unit after it.
	quantityText = regexp.MustCompile(`^([-+]?[\d.,_ ]*\d(?:[eE][-+]?\d{1,3})?) ?([a-zA-Z%]*)$`)
	// grouped has commas or spaces between thousands.
	grouped = regexp.MustCompile(`^[-+]?[1-9]\d{0,2}([, ]\d{3})+(\.\d+)?$`)
	// oneGroup has a mark that separates thousands in some countries, and decimals in others.
	oneGroup = regexp.MustCompile(`^[-+]?[1-9]\d{0,2}[.,]\d{3}$`)
	oneComma = regexp.MustCompile(`^[-+]?[1-9]\d*,\d+$`)

	groupMarks  = strings.NewReplacer(",", "", " ", "")
	errNoNumber = errors.New("no number")
)

// number reads a decimal number that stands before a unit, exactly. whole says that no fraction makes sense.
func number(given, digits, unit string, whole bool) (*big.Rat, error) {
	digits = strings.ReplaceAll(digits, "_", "")
	if twoReadings(digits, whole) {
		integer, decimals, _ := strings.Cut(strings.Replace(digits, ",", ".", 1), ".")
		fraction := strings.TrimSuffix(integer+"."+strings.TrimRight(decimals, "0"), ".")
		return nil, &AmbiguousError{given, integer + decimals + unit, fraction + unit}
	}
	if grouped.MatchString(digits) {
		digits = groupMarks.Replace(digits)
	}
	n, ok := new(big.Rat).SetString(digits)
	if !ok {
		return nil, errNoNumber
	}
	return n, nil
}

// twoReadings reports whether a comma or a point may separate thousands as well as decimals.
func twoReadings(digits string, whole bool) bool {
	comma := strings.Contains(digits, ",")
	switch {
	case !oneGroup.MatchString(digits):
		return oneComma.MatchString(digits)
	case whole:
		return !comma
	}
	return comma || strings.HasSuffix(digits, "0") // 1.125 is a fraction; 1.500 is not how people write one
}

// quantity reads a number with one of some units, which are given in lower case, and multiplies them.
func quantity(s string, units map[string]int64, whole bool) (*big.Rat, error) {
	parts := quantityText.FindStringSubmatch(Clean(s))
	if parts == nil {
		return nil, errNoNumber
	}
	factor, ok := units[strings.ToLower(parts[2])]
	if !ok {
		return nil, errNoNumber
	}
	n, err := number(s, parts[1], parts[2], whole && factor == 1)
	if err != nil {
		return nil, err
	}
	return n.Mul(n, big.NewRat(factor, 1)), nil
}

// explain turns the lack of a number into a message about the kind of value that was expected.
func explain(err error, s, kind string) error {
	if errors.Is(err, errNoNumber) {
		return isNot(s, kind)
	}
	return err
}

// rounded returns the nearest whole number, if an int64 holds it.
func rounded(n *big.Rat) (int64, bool) {
	i, err := strconv.ParseInt(n.FloatString(0), 10, 64)
	return i, err == nil
}

var multiples = map[string]int64{"": 1, "k": 1e3, "m": 1e6}

// Count reads a whole number: 100000, 100,000, 100_000, 100k, 1.5M or 1e5. The caller checks its range.
func Count(s string) (int64, error) {
	n, err := Decimal(s)
	if err != nil {
		return 0, err
	}
	octal, err := strconv.ParseInt(Clean(s), 0, 64)
	if err == nil && octal != n {
		return 0, &AmbiguousError{s, strconv.FormatInt(n, 10), fmt.Sprintf("%d, if the 0 in front means octal", octal)}
	}
	return n, nil
}

// Decimal is Count for places where a zero in front has never meant octal.
func Decimal(s string) (int64, error) {
	const kind = "a whole number like 100000, 100,000 or 100k"
	exact, err := quantity(s, multiples, true)
	if err != nil {
		return 0, explain(err, s, kind)
	}
	if !exact.IsInt() {
		return 0, isNot(s, kind)
	}
	n, ok := rounded(exact)
	if !ok {
		return 0, fmt.Errorf("%.40q is too large", s)
	}
	return n, nil
}

// Number reads a number that may have a fraction.
func Number(s string) (float64, error) {
	exact, err := quantity(s, map[string]int64{"": 1}, false)
	if err != nil {
		return 0, explain(err, s, "a number like 2 or 0.5")
	}
	n, err := strconv.ParseFloat(exact.FloatString(30), 64)
	if err != nil {
		return 0, fmt.Errorf("%.40q is too large", s)
	}
	return n, nil
}

// Share reads a part of a whole, from 0 to 1: 0.95 or 95%.
func Share(s string) (float64, error) {
	const kind = "a share like 0.95 or 95%"
	parts := quantityText.FindStringSubmatch(Clean(s))
	if parts == nil || parts[2] != "" && parts[2] != "%" {
		return 0, isNot(s, kind)
	}
	exact, ok := new(big.Rat).SetString(parts[1]) // a share has no thousands
	if !ok {
		return 0, isNot(s, kind)
	}
	given, _ := exact.Float64()
	hundredth, _ := exact.Quo(exact, big.NewRat(100, 1)).Float64()
	switch {
	case given < 0 || given > 100:
		return 0, isNot(s, kind+": it is at least 0 and at most 100%")
	case parts[2] == "%":
		return hundredth, nil
	case given > 1:
		return 0, fmt.Errorf("%.40q is more than the whole: write %v or %s", s, hundredth, FormatShare(hundredth))
	}
	return given, nil
}

// FormatShare spells a share in percent, as Share reads it.
func FormatShare(share float64) string {
	return strings.TrimSuffix(strings.TrimRight(strconv.FormatFloat(100*share, 'f', 10, 64), "0"), ".") + "%"
}

// Rows reads a number of rows, or their share of a table: 100k or 5%. At most one of the results is not 0.
func Rows(s string) (count int64, share float64, err error) {
	text := Clean(s)
	if strings.HasSuffix(text, "%") {
		if share, err = Share(text); err == nil && share == 0 {
			err = fmt.Errorf("%.40q is no limit: write 1 for any new row, or leave it out for the default", s)
		}
		return 0, share, err
	}
	if count, err = Count(text); err == nil {
		return count, 0, nil
	}
	if n, notNumber := Number(text); notNumber == nil && 0 < n && n < 1 {
		return 0, 0, fmt.Errorf("%.40q is no number of rows: for a share of the table, write %s", s, FormatShare(n))
	}
	if errors.As(err, new(*AmbiguousError)) {
		return 0, 0, err
	}
	return 0, 0, isNot(s, "a number of rows like 100k, or a share of the table like 5%")
}
