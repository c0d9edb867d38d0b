import ArgumentParser
import MartletClientCore
import MartletHost
package import MartletMirroring

extension Connection {
    /// The Redis port; `role` is `source` or `target`.
    package func redisPort(_ role: String) -> RedisPort {
        RedisPort(role) {
            await located()
        } access: {
            // A token's file may have been renewed.
            access.token == nil ? access : (try? settings.access()) ?? access
        }
    }

    /// `fix` is the advice for a rejected command.
    package func explain(_ error: RedisError, isWriting: Bool, fix: String) async -> CommandFailure
    {
        switch error.reason {
        case .unreachable(let failures):
            return await ConnectionDiagnosis(connection: self).explain(failures)
        case .interrupted: return connectionLost
        case .loginFailed: return loginFailed
        case .rejected(let text) where RedisErrorCode(of: text) == .loginRequired:
            return loginRequired
        case .rejected(let text) where RedisErrorCode(of: text) == .clusterDown:
            // The code does not say whether a write was executed.
            return isWriting ? outcomeUnknown(error.description) : unavailable(error.description)
        case .rejected(let text):
            return CommandFailure(
                RedisErrorCode(of: text) == .permissionDenied ? .denied : .failure,
                failure: "the \(error.role) rejected \(error.request)",
                cause: text,
                fix: fix
            )
        }
    }
}
