internal import Controller
internal import KafkaWire

extension KafkaFront {
    /// A setting that a topic may have.
    func sound(_ name: String, _ value: String?) -> Result<TopicSetting, TopicRefusal> {
        guard let definition = TopicSettingDefinition.named(name) else {
            return .failure(
                TopicRefusal(
                    .invalidConfig,
                    "'\(name)' is no setting of topics here; these are: "
                        + TopicSettingDefinition.all.map(\.name).joined(separator: ", ")
                )
            )
        }
        let value = definition.canonical(value ?? definition.initial)
        guard value.utf8.count <= Limits.settingBytesMax else {
            let limit = Limits.settingBytesMax
            return .failure(TopicRefusal(.invalidConfig, "\(name) has at most \(limit) bytes"))
        }
        if let objection = definition.objection(value) {
            return .failure(TopicRefusal(.invalidConfig, "\(name)=\(value): \(objection)"))
        }
        return .success(TopicSetting(name: name, value: value))
    }

    /// What a topic with so many replicas cannot keep of its settings.
    func objection(
        to settings: [TopicSetting],
        on replicas: Int,
        keeping kept: [TopicSetting] = []
    ) -> TopicRefusal? {
        let majority = replicas / 2 + 1
        guard let setting = settings.last(where: { $0.name == "min.insync.replicas" }),
            Int(setting.value) ?? 0 > majority
        else { return nil }
        return TopicRefusal(
            .invalidConfig,
            "\(setting.name)=\(setting.value): records are acknowledged by a majority, \(majority) of "
                + "\(replicas) replicas; ask for no more, or for more replicas"
        )
    }
}
