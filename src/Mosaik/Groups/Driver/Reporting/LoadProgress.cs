using Microsoft.Extensions.Logging;
using Mosaik.Diagnostics;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Reporting;

/// <summary>
/// Reports that a member is loading its data from its disk or from a peer. The group's event loop may be busy with that load, so the progress
/// is not part of the <see cref="GroupStatus"/>. Only the loop reports progress, and any thread may read it.
/// </summary>
internal sealed partial class LoadProgress(GroupContext context)
{
    // A smaller load is reported only once it is slow.
    private const long MinReportedBytes = 16 << 20;

    private static readonly TimeSpan LogInterval = TimeSpan.FromSeconds(5);

    // A transfer that makes no progress is a fault, which other findings report.
    private static readonly TimeSpan MaxTransferPause = TimeSpan.FromSeconds(15);

    private volatile Load? _load;
    private TimeSpan? _loggedAt;

    private enum Stage
    {
        CheckingFiles,
        ReadingSnapshot,
        ReplayingLog,
        ReceivingSnapshot,
    }

    /// <summary>The progress as a clause, or null unless a large or slow load is running.</summary>
    public string? Description => _load switch
    {
        null => null,
        { Stage: Stage.ReceivingSnapshot } load => load.Bytes >= MinReportedBytes && context.Now - load.AdvancedAt < MaxTransferPause
            ? FormattableString.Invariant($"it has received {load.Bytes >> 20} MiB of a peer's snapshot")
            : null,
        { TotalBytes: < MinReportedBytes } load when context.Now - load.StartedAt < LogInterval => null,
        { Stage: Stage.CheckingFiles } => "it is checking its files",
        var load => $"it is {(load.Stage == Stage.ReadingSnapshot ? "reading its snapshot" : "replaying its log")}, and has read "
            + FormattableString.Invariant($"{100 * load.Bytes / Math.Max(1, load.TotalBytes)}% of {load.TotalBytes >> 20} MiB"),
    };

    public Finding? Diagnose() => Description is { } description
        ? new(
            "loading", FindingLevel.Degraded, $"'{context.Statistics.SharedName}' is being loaded.",
            $"{context.LocalId:N} is loading '{context.Statistics.SharedName}': {description}.", "A replica serves no calls until it has loaded its data.",
            "Wait. A restart would begin the load again.")
        { Group = context.GroupId }
        : null;

    public void OnOpening() => _load = new(Stage.CheckingFiles, context.Now);

    /// <summary>Sets the size of the snapshot and the log on the disk.</summary>
    public void OnOpened(long totalBytes) => _load = _load is { } load ? load with { TotalBytes = totalBytes } : null;

    public void OnChunkRead(int bytes) => Advance(Stage.ReadingSnapshot, bytes);

    public void OnApplied(ReadOnlySpan<ReadOnlyMemory<byte>> commands)
    {
        if (_load is null or { Stage: Stage.ReceivingSnapshot })
            return;
        var bytes = 0L;
        foreach (var command in commands)
            bytes += command.Length;
        Advance(Stage.ReplayingLog, bytes);
    }

    /// <summary>Follows the catch-up, which has received no snapshot if <paramref name="receivedBytes"/> is 0. Called in each step.</summary>
    public void FollowTransfer(long receivedBytes, bool isOnline)
    {
        if (receivedBytes == 0)
            End(isComplete: isOnline);
        else if (receivedBytes != (_load ??= new(Stage.ReceivingSnapshot, context.Now)).Bytes)
            Advance(Stage.ReceivingSnapshot, receivedBytes - _load.Bytes);
    }

    public void End(bool isComplete)
    {
        if (_load is not { } load)
            return;
        if (isComplete && (_loggedAt is not null || Description is not null))
            Loaded(context.Logger, context.GroupId, load.Bytes >> 20, Math.Round((context.Now - load.StartedAt).TotalSeconds, 1));
        (_load, _loggedAt) = (null, null);
    }

    [LoggerMessage(9490, LogLevel.Information, "Group {Group:N}: this node is loading its data: {Progress}.", EventName = "Loading")]
    private static partial void Loading(ILogger logger, GroupId group, string progress);

    [LoggerMessage(9491, LogLevel.Information, "Group {Group:N}: this node has loaded {Mebibytes} MiB in {Seconds} s.", EventName = "Loaded")]
    private static partial void Loaded(ILogger logger, GroupId group, long mebibytes, double seconds);

    private void Advance(Stage stage, long bytes)
    {
        if (_load is not { } load)
            return;
        _load = load with { Stage = stage, Bytes = load.Bytes + bytes, AdvancedAt = context.Now };
        if (context.Now < _loggedAt + LogInterval || Description is not { } description)
            return;
        _loggedAt = context.Now;
        Loading(context.Logger, context.GroupId, description);
    }

    private sealed record Load(Stage Stage, TimeSpan StartedAt, TimeSpan AdvancedAt = default, long Bytes = 0, long TotalBytes = 0);
}
