using System.Globalization;

namespace Mosaik.Collections.Protocol.Migrating;

/// <summary>
/// The progress of a migration, which converts the items of a source collection and copies them to a target collection. The record is
/// stored as text in a register (a replicated single value). See docs/protocol/migrations.md.
/// </summary>
/// <param name="IsComplete">Whether the target has all items.</param>
/// <param name="Term">The Raft term of the target's leader that wrote the record. Writing it fences off earlier leaders.</param>
/// <param name="Digest">
/// Initially <see cref="NoDigest"/>. While copying, a hash of the converted items, which tells a new leader whether it can resume the copy.
/// Once complete, a hash of the source, which reveals later writes to the source.
/// </param>
/// <param name="SourceRevision">The source's revision when it was copied. Set once the copy is complete.</param>
/// <param name="TargetRevision">The revision at which the target had all items, once complete.</param>
internal sealed record MigrationRecord(bool IsComplete, ulong Term, string Digest, ulong SourceRevision = 0, ulong TargetRevision = 0)
{
    public const string NoDigest = "-";

    /// <summary>
    /// Whether the source must stay sealed (read-only). False if an earlier Mosaik release completed the migration without sealing, so that
    /// upgrading Mosaik does not seal the source.
    /// </summary>
    public bool KeepsSourceSealed { get; init; }

    /// <summary>Parses <c>copying|complete TERM DIGEST SOURCE_REVISION TARGET_REVISION [sealed]</c>. Further fields are ignored.</summary>
    /// <exception cref="InvalidDataException">The text is not a valid record.</exception>
    public static MigrationRecord Parse(string text)
    {
        const string Error = "The register with the progress of the migration was overwritten.";
        if (text.Split(' ') is not [var phase, var term, var digest, var source, var target, .. var extraFields])
            throw new InvalidDataException(Error);
        if (phase is not ("copying" or "complete"))
            throw new InvalidDataException(Error);
        var termValue = ParseNumber(term);
        var sourceRevision = ParseNumber(source);
        var targetRevision = ParseNumber(target);
        return new MigrationRecord(phase == "complete", termValue, digest, sourceRevision, targetRevision)
        { KeepsSourceSealed = extraFields is ["sealed", ..] };

        static ulong ParseNumber(string digits) =>
            ulong.TryParse(digits, CultureInfo.InvariantCulture, out var number) ? number : throw new InvalidDataException(Error);
    }

    public string Encode()
    {
        var phase = IsComplete ? "complete" : "copying";
        var suffix = KeepsSourceSealed ? " sealed" : "";
        return FormattableString.Invariant($"{phase} {Term} {Digest} {SourceRevision} {TargetRevision}{suffix}");
    }
}
