internal import MartletController
internal import MartletHTTP2Wire
internal import MartletModel

// Errors of the Tenants service. The text after the semicolon is the fix.
extension ErrorMapping {
    static let needsTenancy = needs(.tenancy)

    static func needs(_ level: FeatureLevel) -> GRPCStatus {
        GRPCStatus(
            .failedPrecondition,
            "martlet: this needs feature level \(level); upgrade all nodes, and check "
                + "martlet cluster upgrade status"
        )
    }

    static let lockout = GRPCStatus(
        .failedPrecondition,
        "martlet: you would no longer be a cluster admin after this change; let another admin make it"
    )

    static let wildcardAdmin = GRPCStatus(
        .invalidArgument,
        "martlet: '*' cannot be an admin; name each admin"
    )

    static let tooManyACLs = GRPCStatus(
        .invalidArgument,
        "martlet: a request can change at most \(ControllerLimits.aclsPerChangeMax) ACLs; split it"
    )

    static func lockout(unlessLoggedInAs admin: String) -> GRPCStatus {
        GRPCStatus(
            .failedPrecondition,
            "martlet: you would be locked out, because you are not connected as one of the admins; "
                + "add --user \(admin), or use a client certificate with that common name"
        )
    }

    static func adminHasNoPassword(_ user: String) -> GRPCStatus {
        GRPCStatus(
            .failedPrecondition,
            "martlet: you would be locked out, because user \(user) does not exist; martlet user "
                + "create \(user)"
        )
    }

    static func wrongTenant(of name: String, owner: String, selected: String) -> GRPCStatus {
        GRPCStatus(
            .invalidArgument,
            "martlet: '\(clipped(name))' belongs to tenant \(owner), not to \(selected); remove the "
                + "prefix, or select that tenant (--tenant \(owner))"
        )
    }

    static func invalid(tenant name: String) -> GRPCStatus {
        status(of: TenancyError.invalidName(clipped(name)))
    }

    static func invalid(quota: QuotaKind) -> GRPCStatus {
        GRPCStatus(
            .invalidArgument,
            "martlet: the \(quota.name) quota must be from 1 to \(Int64.max); remove it for no limit"
        )
    }

    static func unknown(_ noun: String, _ name: String, among choices: [String]) -> GRPCStatus {
        GRPCStatus(
            .invalidArgument,
            "martlet: unknown \(noun) '\(clipped(name))'; use one of \(choices.joined(separator: ", "))"
        )
    }

    static func status(of error: TenancyError) -> GRPCStatus {
        let (code, hasFix): (GRPCStatusCode, Bool) =
            switch error {
            case .invalidName: (.invalidArgument, true)
            case .invalidACL, .quotaNotForUsers: (.invalidArgument, false)
            case .tenantExists: (.alreadyExists, false)
            case .tenantNotFound: (.notFound, true)
            case .quotaExceeded, .limitExceeded: (.resourceExhausted, true)
            default: (.failedPrecondition, true)
            }
        let text = error.description.replacing(": ", with: "; ", maxReplacements: hasFix ? 1 : 0)
        return GRPCStatus(code, "martlet: \(text)")
    }

    /// Shortens a rejected name, because the message must fit into a trailer.
    static func clipped(_ name: String) -> String {
        let limit = 64
        let scalars = name.unicodeScalars
        return scalars.count > limit ? String(scalars.prefix(limit)) + "..." : name
    }
}
