using Mosaik.Groups;

namespace Mosaik.Simulation.Groups;

/// <summary>A call that submits notes, and its outcome.</summary>
/// <param name="Member">The member on which the call was made.</param>
/// <param name="Notes">The notes, which get consecutive log indexes.</param>
/// <param name="Order">The logical time at which the call started.</param>
/// <param name="IsExecute">Whether the call waits for the commit.</param>
internal sealed record Submission(Membership Member, Note[] Notes, long Order, bool IsExecute)
{
    /// <summary>Whether the call is retried until it succeeds, so that later calls may overtake it.</summary>
    public bool IsRetried { get; init; }

    /// <summary>The log indexes of the notes, if the call succeeded.</summary>
    public LogRange? Assigned { get; set; }

    /// <summary>The outcome, if the call failed.</summary>
    public OfflineOutcome? Failure { get; set; }

    /// <inheritdoc/>
    public override string ToString() =>
        $"{(IsExecute ? "execute" : "feed")} {string.Join(',', Notes)} on {Member} "
        + (Assigned is { } range ? $"done at {range}" : Failure is { } failure ? $"failed as {failure}" : "open");
}
