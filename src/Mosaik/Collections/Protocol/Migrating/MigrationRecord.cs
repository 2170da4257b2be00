using System.Globalization;

namespace Mosaik.Collections.Protocol.Migrating;

/// <summary>
/// The progress of a migration from a source collection to a target collection. It is stored as text in a dedicated register
/// (docs/protocol/migrations.md).
/// </summary>
/// <param name="IsComplete">Whether the target has all items.</param>
/// <param name="Term">The term of the target's leader that wrote the record.</param>
/// <param name="Digest">The digest of the converted items while copying, and of the source once complete; <see cref="NoDigest"/> before the first item.</param>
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

    /// <summary>Decodes a record. Later fields are ignored.</summary>
    /// <exception cref="InvalidDataException">The text is not a valid record.</exception>
    public static MigrationRecord Parse(string text) =>
        text.Split(' ') is [("copying" or "complete") and var phase, var term, var digest, var source, var target, .. var extraFields]
        && ulong.TryParse(term, CultureInfo.InvariantCulture, out var termValue)
        && ulong.TryParse(source, CultureInfo.InvariantCulture, out var sourceRevision)
        && ulong.TryParse(target, CultureInfo.InvariantCulture, out var targetRevision)
            ? new MigrationRecord(phase == "complete", termValue, digest, sourceRevision, targetRevision) { KeepsSourceSealed = extraFields is ["sealed", ..] }
            : throw new InvalidDataException("The register with the progress of the migration was overwritten.");

    public string Encode() =>
        FormattableString.Invariant($"{(IsComplete ? "complete" : "copying")} {Term} {Digest} {SourceRevision} {TargetRevision}{(KeepsSourceSealed ? " sealed" : "")}");
}
