/// A part of the cluster's metadata that all tenants share; the raw values are for error messages.
public enum MetadataResource: String, Sendable, CaseIterable {
    case users, topics, partitions, replicas, keyspaces
    case acls = "ACLs"
    case aclBytes = "bytes of ACLs"
    case settingBytes = "bytes of topic settings"
    case groupSettingBytes = "bytes of group settings"
    case userBytes = "bytes of users, memberships and quotas"
    case revocationBytes = "bytes of revocations"
    case logoutBytes = "bytes of logouts"
    case groupConfigs = "groups with settings"
    case userQuotas = "users with quotas"
    case changes = "changes in progress"
}
