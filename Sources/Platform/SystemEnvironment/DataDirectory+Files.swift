internal import MartletHost

extension DataDirectory {
    /// Durably writes files that belong together into a folder of a directory that is not open yet.
    ///
    /// A crash may leave some of them missing, but never old and new ones side by side.
    public static func replace(
        _ files: [(path: String, text: String)],
        in folder: String,
        of path: String
    ) throws(DataDirectoryError) {
        if try !isUsed(path), let found = try ForeignData.find(in: path) {
            throw .foreign(path, found)
        }
        try make(folder)
        let lock = try take("\(path)/lock", in: path)
        defer { lock.close() }
        try checked(in: path) { () throws(FileError) in
            for file in files { try FileSystem.removeFile(file.path) }
        }
        for file in files {
            try write(file.text, to: file.path, in: folder)
            FileSystem.discard("\(file.path).next")
        }
    }
}
