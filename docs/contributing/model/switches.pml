/*
 * The environment variable MODEL has the switches of a run, separated by spaces: "name" or "name=number". So one
 * compiled verifier serves all runs. Each model lists its switches, and reads them in its first step.
 */

c_decl {
	\#include <stdio.h>
	\#include <stdlib.h>
	\#include <string.h>
	struct choice { const char *name; unsigned char *value; };
}
#define SWITCH(name) {#name, &name}

c_code {
static void
read_switches(const struct choice *switches)
{
	char words[1024] = "", *word;
	if (getenv("MODEL")) snprintf(words, sizeof words, "%s", getenv("MODEL"));
	for (word = strtok(words, " "); word; word = strtok(0, " ")) {
		const struct choice *s = switches;
		char *number = strchr(word, '=');
		if (number) *number++ = 0;
		while (s->name && strcmp(word, s->name)) s++;
		if (!s->name) { fprintf(stderr, "model: no switch is called %s\n", word); exit(2); }
		*s->value = number ? atoi(number) : 1;
	}
}
}
