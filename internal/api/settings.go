package api

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/settings"
)

var lookAtSettings = remedy.Run("look at the settings before asking again", remedy.Lancemaster("settings", "list"))

func (s *Server) registerSettings() {
	register(s, operation{id: "list-settings", method: http.MethodGet, path: "/settings", role: authz.RoleRead, access: reads, scoped: true,
		summary: "List settings"}, func(context.Context, *struct{}) (Settings, error) { return s.settings() })
	register(s, operation{id: "change-settings", method: http.MethodPatch, path: "/settings", role: authz.RoleOperate, access: writes,
		summary: "Change settings: all of them or none", lost: lookAtSettings}, s.changeSettings)
	register(s, operation{id: "get-settings-history", method: http.MethodGet, path: "/settings/history", role: authz.RoleRead, access: reads, scoped: true,
		summary: "Show who changed which setting"}, s.settingsHistory)
}

// settings are all settings with who changed each of them last. A first value is nobody's change: it came with the
// cluster's formation.
func (s *Server) settings() (Settings, error) {
	changes, err := s.cfg.State.Settings()
	if err != nil {
		return Settings{}, err
	}
	changed := map[string]job.SettingChange{}
	for _, c := range changes {
		if c.Old != "" {
			changed[c.Name] = c
		}
	}
	present := map[string]string{}
	s.cfg.State.Read(func(l *job.Live) {
		for _, v := range l.SettingValues() {
			present[v.Name] = v.Value
		}
	})
	out := Settings{Settings: []Setting{}}
	for _, d := range settings.All() {
		out.Settings = append(out.Settings, Setting{
			Name: d.Name, Value: present[d.Name], Default: d.Default, Type: d.Form(), Help: d.Help,
			ChangedAt: changed[d.Name].At, ChangedBy: changed[d.Name].Actor,
		})
	}
	return out, nil
}

type settingsBody struct {
	Body struct {
		Values map[string]*string `json:"values" doc:"names and new values; null gives a setting its default back"`
	}
}

func (s *Server) changeSettings(ctx context.Context, in *settingsBody) (Settings, error) {
	defaults := map[string]string{}
	for _, v := range settings.Defaults() {
		defaults[v.Name] = v.Value
	}
	c := job.ChangeSettings{Header: s.header(ctx), Reset: true}
	for _, name := range slices.Sorted(maps.Keys(in.Body.Values)) {
		value := defaults[name]
		if given := in.Body.Values[name]; given != nil {
			var refusal *refuse.Refusal
			if value, refusal = settings.Spell(name, *given); refusal != nil {
				return Settings{}, refusal
			}
			c.Reset = false
		}
		c.Values = append(c.Values, settings.Value{Name: name, Value: value})
	}
	if err := s.permitSettings(ctx, c.Values); err != nil {
		return Settings{}, err
	}
	if _, err := s.cfg.Journal.Propose(ctx, c); err != nil {
		return Settings{}, err
	}
	return s.settings()
}

type settingsQuery struct {
	Name  string `query:"name" doc:"only this setting"`
	Limit int    `query:"limit" minimum:"1" maximum:"1000" default:"100"`
}

func (s *Server) settingsHistory(_ context.Context, in *settingsQuery) (SettingsHistory, error) {
	known := slices.ContainsFunc(settings.All(), func(d settings.Def) bool { return d.Name == in.Name })
	if in.Name != "" && !known {
		return SettingsHistory{}, refused(refuse.New(refuse.CodeNotFound, fmt.Sprintf("there is no setting %.128q", in.Name),
			remedy.Run("list them with", remedy.Lancemaster("settings", "list"))))
	}
	entries, err := s.cfg.State.SettingsHistory(in.Name, in.Limit)
	out := SettingsHistory{Changes: make([]SettingChange, 0, len(entries))}
	for _, e := range entries {
		out.Changes = append(out.Changes, SettingChange{Index: e.Index, SettingChange: e.Change})
	}
	return out, err
}
