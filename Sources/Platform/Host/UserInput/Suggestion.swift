/// Finds the likely intent of a mistyped word.
public enum Suggestion {
    /// Returns the closest candidate, if it is close enough to be a typo.
    public static func nearest(to word: String, among candidates: [String]) -> String? {
        guard word.utf8.count <= 256 else { return nil }
        let ranked = candidates.map { (distance(word.lowercased(), $0), $0) }.min { $0 < $1 }
        guard let (distance, candidate) = ranked, distance <= max(2, word.count / 3) else {
            return nil
        }
        return candidate
    }

    /// Levenshtein distance.
    private static func distance(_ left: String, _ right: String) -> Int {
        let right = Array(right)
        var row = Array(0...right.count)
        for (line, letter) in left.enumerated() {
            var diagonal = row[0]
            row[0] = line + 1
            for column in right.indices {
                let replaced = diagonal + (letter == right[column] ? 0 : 1)
                diagonal = row[column + 1]
                row[column + 1] = min(replaced, row[column] + 1, row[column + 1] + 1)
            }
        }
        return row[right.count]
    }
}
