#if canImport(FoundationEssentials)
package import FoundationEssentials
#else
package import Foundation
#endif

extension Date {
    /// Milliseconds since 1970.
    package var milliseconds: Int64 { Int64(timeIntervalSince1970 * 1_000) }
}
