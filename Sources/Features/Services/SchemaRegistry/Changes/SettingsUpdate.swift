internal import MartletSchemas

/// A request to change the settings of a subject, or of the registry if `subject` is nil.
struct SettingsUpdate {
    let subject: SubjectName?

    /// Plans to set the values that are not nil.
    func planConfig(
        compatibility: CompatibilityLevel?,
        normalize: Bool?,
        validateNewSchemas: Bool? = nil,
        in view: RegistryView
    ) throws(RegistryError) -> RegistryChange? {
        try view.requireWritable(subject)
        var settings = view.settings(of: subject)
        settings.compatibility = compatibility ?? settings.compatibility
        settings.normalize = normalize ?? settings.normalize
        settings.validateNewSchemas = validateNewSchemas ?? settings.validateNewSchemas
        let level = settings.compatibility.map { " compatibility \($0.rawValue)" } ?? ""
        return try change(to: settings, "AlterSchemaConfig", detail: level, in: view)
    }

    func planConfigRemoval(in view: RegistryView) throws(RegistryError) -> RegistryChange? {
        var settings = view.settings(of: subject)
        if let subject, !settings.hasConfig { throw .subjectNotFound(subject) }
        try view.requireWritable(subject)
        settings = RegistrySettings(mode: settings.mode)
        return try change(to: settings, "DeleteSchemaConfig", detail: "", in: view)
    }

    /// Plans to set the mode, or to remove it if that is nil.
    func planMode(
        _ mode: RegistryMode?,
        force: Bool,
        in view: RegistryView
    ) throws(RegistryError) -> RegistryChange? {
        var settings = view.settings(of: subject)
        if let subject, mode == nil, settings.mode == nil { throw .subjectNotFound(subject) }
        if mode == .importing, view.mode(of: subject) != .importing, !force {
            let records = subject.map { [view[$0]] } ?? Array(view.subjects.values)
            guard records.allSatisfy(\.live.isEmpty) else {
                throw RegistryError(
                    .notPermitted,
                    "Cannot import since found existing subjects: set force=true to add to them"
                )
            }
        }
        settings.mode = mode
        let detail = mode.map { " mode \($0.rawValue)" } ?? ""
        return try change(to: settings, "AlterSchemaMode", detail: detail, in: view)
    }

    private func change(
        to settings: RegistrySettings,
        _ action: String,
        detail: String,
        in view: RegistryView
    ) throws(RegistryError) -> RegistryChange? {
        try subject?.validate()
        guard settings != view.settings(of: subject) else { return nil }
        guard let subject else {
            var change = RegistryChange(action, "schema registry" + detail, in: view)
            change.registry.settings = settings
            return change
        }
        try view.requireRoom(for: subject)
        var change = RegistryChange(action, "subject \(subject)" + detail, in: view)
        change.subject = (
            subject, SubjectRecord(versions: view[subject].versions, settings: settings)
        )
        return change
    }
}
