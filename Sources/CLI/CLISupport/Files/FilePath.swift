/// A path, split into its directory and its last component.
package struct FilePath {
    /// The settings file of the package's service; see `Packaging/martlet.service`.
    package static let installedSettings = "/etc/martlet/martlet.yaml"

    package var directory: String
    package var name: String

    package init(_ path: String) {
        guard let slash = path.lastIndex(of: "/") else {
            (directory, name) = (".", path)
            return
        }
        directory = slash == path.startIndex ? "/" : String(path[..<slash])
        name = String(path[path.index(after: slash)...])
    }
}
