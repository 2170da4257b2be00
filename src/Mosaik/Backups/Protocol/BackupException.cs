using Mosaik.Groups.Protocol.Readiness;
using Mosaik.Primitives;

namespace Mosaik.Backups.Protocol;

/// <summary>
/// A backup cannot be written or restored. Status reports and health checks embed the message in a sentence, so the message is a sentence
/// fragment and must not contain credentials or application data.
/// </summary>
internal sealed class BackupException(BackupProblem problem, string message, Exception? cause = null)
    : MosaikException(message, cause), IRestoreFailure
{
    public BackupProblem Problem => problem;

    public override bool IsTransient => problem == BackupProblem.Unreachable;

    /// <summary>The latest point in time that can be restored without the missing or damaged object, or null if there is none.</summary>
    public DateTimeOffset? LastUsableTime { get; private init; }

    /// <summary>Creates the error for a missing or damaged object. <paramref name="lastUsableTime"/> is in Unix milliseconds.</summary>
    public static BackupException Damaged(string description, long? lastUsableTime) => lastUsableTime is { } time
        ? new(BackupProblem.Damaged, $"{description}; the last usable time is {BackupLocation.FormatTime(time)}") { LastUsableTime = DateTimeOffset.FromUnixTimeMilliseconds(time) }
        : new(BackupProblem.Damaged, $"{description}; no earlier time is usable");
}

internal enum BackupProblem
{
    /// <summary>A request to the store has failed or timed out.</summary>
    Unreachable,

    /// <summary>An object is missing or damaged.</summary>
    Damaged,

    /// <summary>Another cluster or another history of the group uses the destination.</summary>
    Conflict,

    /// <summary>The backup does not match the settings or the release of this node.</summary>
    Mismatch,
}
