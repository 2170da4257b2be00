using System.Globalization;

namespace Mosaik.Collections.Protocol.Migrating;

/// <summary>
/// The progress of a migration from a source collection to a target collection. It is stored as text in a dedicated register
/// (docs/protocol/migrations.md).
/// </summary>
/// <param name="IsComplete">Whether the target has all items.</param>
/// <param name="Term">The Raft term in which the target's leader wrote this record.</param>
/// <param name="Digest">The hash of the source content that is being copied, or <see cref="NoDigest"/> before copying starts.</param>
/// <param name="SourceRevision">The source revision that was copied. It is set on completion.</param>
/// <param name="TargetRevision">The target revision that contains all copied items. It is set on completion.</param>
internal sealed record MigrationRecord(bool IsComplete, ulong Term, string Digest, ulong SourceRevision = 0, ulong TargetRevision = 0)
{
    public const string NoDigest = "-";

    /// <summary>Parses a record. Additional trailing fields are ignored.</summary>
    /// <exception cref="InvalidDataException">The text is not a valid record.</exception>
    public static MigrationRecord Parse(string text) =>
        text.Split(' ') is [("copying" or "complete") and var phase, var term, var digest, var source, var target, ..]
        && ulong.TryParse(term, CultureInfo.InvariantCulture, out var termValue)
        && ulong.TryParse(source, CultureInfo.InvariantCulture, out var sourceRevision)
        && ulong.TryParse(target, CultureInfo.InvariantCulture, out var targetRevision)
            ? new MigrationRecord(phase == "complete", termValue, digest, sourceRevision, targetRevision)
            : throw new InvalidDataException("The register with the progress of the migration was overwritten.");

    public string Encode() => FormattableString.Invariant($"{(IsComplete ? "complete" : "copying")} {Term} {Digest} {SourceRevision} {TargetRevision}");
}
