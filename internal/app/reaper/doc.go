// Package reaper collects the orphans that a program inherits as process 1 of a container, which would otherwise stay zombies.
package reaper
