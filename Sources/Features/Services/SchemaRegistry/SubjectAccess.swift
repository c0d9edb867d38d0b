internal import MartletController
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations

/// Checks one caller's ACLs on subjects, and audits the denials.
struct SubjectAccess {
    let caller: Caller
    private let permissions: Permissions

    init(_ caller: Caller) {
        self.caller = caller
        permissions = caller.permissions
    }

    func allows(_ operation: ACLOperation, _ subject: SubjectName) -> Bool {
        permissions.allows(operation, ACLResource(.subject, subject.bytes))
    }

    /// Throws the same error whether or not the subject exists.
    func require(_ operation: ACLOperation, _ subject: SubjectName) throws(RegistryError) {
        guard subject.bytes.count <= RegistryLimits.nameBytes else { return try subject.validate() }
        guard !allows(operation, subject) else { return }
        throw deny(operation, "subject \(subject)")
    }

    /// What affects all subjects is for the tenant's admins.
    func requireAdmin() throws(RegistryError) {
        guard !permissions.isTenantAdmin else { return }
        throw deny(.alter, "the whole schema registry")
    }

    /// An ID can be guessed, so a schema is readable only through a subject that has it.
    ///
    /// Soft-deleted versions count, because their records remain.
    func mayRead(id: Int32, in view: RegistryView) -> Bool {
        view.subjects(with: id, includingDeleted: true).contains { allows(.read, $0) }
    }

    func schema(id: Int32, in view: RegistryView) throws(RegistryError) -> StoredSchema {
        let schema = try view.schema(id).schema
        guard mayRead(id: id, in: view) else { throw deny(.read, "any subject with schema \(id)") }
        return schema
    }

    private func deny(_ operation: ACLOperation, _ resource: String) -> RegistryError {
        let name = "\(operation)"
        caller.audit(name.prefix(1).uppercased() + name.dropFirst(), resource, .denied)
        return RegistryError(.denied, "permission denied: \(name) on \(resource)")
    }
}
