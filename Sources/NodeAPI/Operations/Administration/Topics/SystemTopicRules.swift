public import MartletController
internal import MartletKafkaWire
internal import MartletModel

extension ACLOperation {
    /// Only the cluster may do this, whatever the ACLs say.
    func changesSystemTopic(_ resource: ACLResource) -> Bool {
        resource.type == .topic && SystemTopic.isReserved(bytes: resource.name)
            && (self == .write || self == .create || self == .delete || self == .alter)
    }

    func configuresSystemTopic(_ resource: ACLResource) -> Bool {
        self == .alterConfigs && resource.type == .topic
            && SystemTopic.isReserved(bytes: resource.name)
    }
}

extension Permissions {
    /// Like `allows`, with the rules that keep the audit and usage logs whole, which no ACL overrides.
    public func permits(_ operation: ACLOperation, _ resource: ACLResource) -> Bool {
        if identity.tenant == .default {
            if operation.changesSystemTopic(resource) { return false }
            if operation.configuresSystemTopic(resource), !isClusterAdmin { return false }
        }
        return allows(operation, resource)
    }
}

extension OperationContext {
    /// Lets only a cluster admin change a default from which a system topic inherits its retention.
    func protectSystemTopics(from record: ClusterRecord) throws {
        guard case .clusterConfigured(let change) = record, !authority.isClusterAdmin else {
            return
        }
        let changed = ClusterSettings(change.applied(to: image.clusterSettings))
        for name in [SystemTopic.audit, SystemTopic.usage] {
            guard let topic = image.topic(named: name) else { continue }
            let old = TopicSettings(topic.settings, defaults: clusterSettings.topicDefaults)
            let new = TopicSettings(topic.settings, defaults: changed.topicDefaults)
            guard old.retentionMilliseconds == new.retentionMilliseconds,
                old.retentionBytes == new.retentionBytes, old.isCompacted == new.isCompacted
            else { throw OperationError(denying: .alterConfigs, .topic(ByteSlice(name))) }
        }
    }
}

extension SystemTopic {
    /// Rejects the settings under which a system topic would not work.
    static func validate(_ settings: [TopicSetting], removing removed: [String]) throws {
        // Compaction would delete the records, which have no keys.
        let policy = settings.last { $0.name == "cleanup.policy" }
        if policy.map({ $0.value != "delete" }) ?? removed.contains("cleanup.policy") {
            throw AdminError(.invalidConfig, "a system topic must keep cleanup.policy=delete")
        }
        if settings.contains(where: { $0.name == TopicSettingDefinition.importSource.name }) {
            throw AdminError(.invalidConfig, "a system topic cannot be imported")
        }
    }
}
