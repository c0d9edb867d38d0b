internal import MartletNodeSettings

extension YAMLField {
    func seconds(in range: ClosedRange<Double>) throws(CLIError) -> Double {
        guard let seconds = WorkloadFile.seconds(in: try word()), range.contains(seconds) else {
            throw invalid(
                "expected a duration from \(Self.text(range.lowerBound))s to "
                    + "\(Self.text(range.upperBound / 86_400))d",
                fix: "write it with a unit, such as 500ms, 30s, 1h30m or 7d"
            )
        }
        return seconds
    }
}
