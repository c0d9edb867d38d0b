public import MartletController
internal import MartletKafkaWire
internal import MartletModel

/// Decides whether a topic's importer, and not the node, applies its retention.
///
/// Only a mirror knows which records its source still holds. One that lacks the permission cannot trim its
/// copies, so a mirror asks for it with a hidden setting.
public enum RetentionHandover {
    /// It has an effect while its value equals `import.source`.
    static let setting = "import.trimmed.by"

    public static func applies(to topic: TopicRecord, importedFrom source: String?) -> Bool {
        guard let source else { return false }
        return !source.hasPrefix("mirror:") || topic.setting(setting) == source
    }

    static func validate(_ value: String) -> Result<TopicSetting, AdminError> {
        guard value.utf8.count <= AdminLimits.settingBytesMax else {
            return .failure(AdminError(.invalidConfig, "the value of \(setting) is too long"))
        }
        return .success(TopicSetting(name: setting, value: value))
    }
}
