namespace Mosaik.Codecs.Protocol;

/// <summary>
/// Compares the stored and expected values of a compare-exchange (docs/protocol/collections.md#comparing-values). Every replica must get
/// the same result, regardless of its application version and Mosaik version.
/// </summary>
internal static class ValueComparison
{
    /// <summary>
    /// A byte appended to a compare-exchange command to indicate that the expected value is complete: the writer has not dropped unknown
    /// trailing fields.
    /// </summary>
    public const byte CompleteValueMarker = 0x1A;

    /// <summary>Whether the stored value equals the expected value.</summary>
    /// <param name="stored">The stored bytes.</param>
    /// <param name="expected">The expected bytes from the command.</param>
    /// <param name="normalizer">Normalizes both values (<see cref="ValueCodec.ComparisonNormalizer"/>). If null, only identical bytes match.</param>
    /// <param name="isComplete">Whether the command has <see cref="CompleteValueMarker"/>.</param>
    public static bool Matches(ReadOnlySpan<byte> stored, ReadOnlySpan<byte> expected, CanonicalCodec? normalizer, bool isComplete)
    {
        if (stored.SequenceEqual(expected))
            return true;
        if (normalizer is null)
            return false;

        // Rust nodes serialize hash maps in arbitrary order, and the commands in old logs were compared with sorted entries. Normalize to
        // get the same result. Values written by .NET are already normalized.
        stored = normalizer.Normalize(stored);
        expected = normalizer.Normalize(expected);

        // A newer application version may append fields to the value's type. The writer of a command without the marker may have dropped
        // the fields that it does not know, so a matching prefix is enough for that command.
        return isComplete ? stored.SequenceEqual(expected) : stored.StartsWith(expected) || expected.StartsWith(stored);
    }
}
