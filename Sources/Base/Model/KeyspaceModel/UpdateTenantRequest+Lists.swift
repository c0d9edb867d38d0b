extension UpdateTenantRequest {
    /// Nil keeps a list.
    package init(_ name: String, admins: [String]?, regions: [String]?) {
        self.init(
            name: name,
            admins: admins ?? [],
            regions: regions ?? [],
            setAdmins: admins != nil,
            setRegions: regions != nil
        )
    }
}
