package import ArgumentParser

/// The commands that administer a cluster and its tenants.
package enum ClusterCommands {
    package static let initialize: any ParsableCommand.Type = Init.self
    package static let join: any ParsableCommand.Type = Join.self
    package static let contexts: any ParsableCommand.Type = Contexts.self
    package static let users: any ParsableCommand.Type = Users.self
    package static let tenants: any ParsableCommand.Type = Tenants.self
    package static let acls: any ParsableCommand.Type = ACLs.self
    package static let quota: any ParsableCommand.Type = QuotaCommand.self
    package static let apply: any ParsableCommand.Type = Apply.self
    package static let diff: any ParsableCommand.Type = Diff.self
    package static let export: any ParsableCommand.Type = Export.self
    package static let cluster: any ParsableCommand.Type = Cluster.self
    package static let doctor: any ParsableCommand.Type = DoctorCommand.self
    package static let top: any ParsableCommand.Type = Top.self
    package static let debug: any ParsableCommand.Type = DebugCommand.self
    package static let certs: any ParsableCommand.Type = Certs.self
    package static let audit: any ParsableCommand.Type = Audit.self
}
