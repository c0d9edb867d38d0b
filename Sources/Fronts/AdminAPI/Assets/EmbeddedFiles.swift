internal import MartletWebAssets

/// The files that `WebAssets` embeds in the binary.
enum EmbeddedFiles {
    /// The contents by path, such as `console/index.html`; they are copied on first use.
    static let all: [String: [UInt8]] = {
        var files: [String: [UInt8]] = [:]
        while case let asset = martlet_asset_at(files.count), let path = asset.path {
            let bytes = Array(String(cString: asset.text).utf8)
            let old = files.updateValue(bytes, forKey: String(cString: path))
            precondition(old == nil, "a file is embedded twice")
        }
        return files
    }()
}
