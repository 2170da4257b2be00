using Mosaik.Groups.Protocol.Layouts;

namespace Mosaik.Groups.Driver.States;

/// <summary>
/// Takes and loads the snapshots of an application's state machine, so that a snapshot equals the state at its log index however
/// <see cref="ISnapshotable.Save"/> is written. It also tracks the size of a typed state. Used only on the group's event loop.
/// </summary>
/// <param name="getMachine">Returns the current state machine.</param>
/// <param name="renewMachine">Replaces the state machine with a new instance. Null if the group has no factory.</param>
/// <param name="context">The group's context.</param>
internal sealed class ApplicationSnapshots(Func<ISnapshotable> getMachine, Action? renewMachine, GroupContext context) : ISnapshotable
{
    // An estimate for dictionaries of small records. Text takes twice its size.
    public const int HeapBytesPerJsonByte = 3;

    // A larger state is verified only when a snapshot is needed, and a smaller one is not measured more often than one of this size.
    private const int SmallStateBytes = 1 << 20;

    private readonly bool _isTyped = getMachine().TypedState is not null;
    private long _snapshotBytes, _commandBytesSinceMeasuring, _commandCount, _nextTrialAt = 1;
    private double _growthPerCommandByte = 8; // until it is measured: JSON can be several times as large as a binary command
    private bool _hasState, _hasReportedLargeCopy, _hasReportedLargeState;

    /// <summary>The estimated heap size of a typed state, or null for a state machine that writes its own snapshots.</summary>
    public long? StateBytes => _isTyped ? HeapBytesPerJsonByte * _snapshotBytes : null;

    private GroupMemory Memory => context.NodeContext.Memory;

    // Measuring pauses the group, so only a state that approaches the quota is measured in small steps, which keep its warning timely.
    private long MaxUnmeasuredGrowth => Math.Max(StateBytes > Memory.HeapLimit / 5 ? _snapshotBytes / 6 : _snapshotBytes, SmallStateBytes);

    /// <summary>Returns the chunks of a snapshot in a form that later commands cannot change.</summary>
    public static IEnumerable<ReadOnlyMemory<byte>> Capture(ISnapshotable machine, long maxHeapBytes = long.MaxValue, Action<Exception?>? onExceeded = null)
    {
        if (machine.HasImmutablePieces)
            return machine.Save();
        var copy = SnapshotCopy.Create(machine.Save(), maxHeapBytes);
        if (copy.Bytes > maxHeapBytes)
            onExceeded?.Invoke(copy.FileError);
        return copy.Release();
    }

    public IEnumerable<ReadOnlyMemory<byte>> Save()
    {
        if (!_isTyped)
            return Capture(getMachine(), Memory.MaxSnapshotCopyBytes, ReportLargeCopy);
        var chunks = getMachine().Save();
        var copy = chunks as SnapshotCopy ?? SnapshotCopy.Create(chunks, Memory.MaxSnapshotCopyBytes); // the application may have its own Save
        if (copy.FileError is { } fileError)
            ReportLargeCopy(fileError);
        RecordSize(copy.Bytes);
        return getMachine().TypedState is { } state
            ? copy.Release().Select((chunk, index) => index == 0 ? state.AddTypes(chunk) : chunk)
            : copy.Release();
    }

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => Consume(new(pieces));

    public void Consume(Queue<ReadOnlyMemory<byte>> pieces)
    {
        // A state machine that owns resources, or that fetches differences to its state, must stay the same instance.
        var renew = _hasState && !_isTyped && getMachine() is not (IStateTransfer or IDisposable or IAsyncDisposable) ? renewMachine : null;
        _hasState = true;
        _commandBytesSinceMeasuring = 0; // the earlier commands have not caused this size
        RecordSize(pieces.Sum(static chunk => (long)chunk.Length));
        if (_isTyped && _snapshotBytes <= Memory.MaxDecodedJsonBytes)
            CheckSkippedValues(pieces);
        if (_isTyped && _snapshotBytes > Memory.MaxSnapshotCopyBytes)
        {
            // The heap may have no room for both the chunks and the state.
            using var copy = new SnapshotCopy(Memory.MaxSnapshotCopyBytes);
            while (pieces.TryDequeue(out var chunk))
                copy.Add(chunk.Span);
            getMachine().Load(copy);
            return;
        }

        // Load may only add to the state that it finds, which needs a new instance.
        renew?.Invoke();
        getMachine().Consume(pieces);
    }

    /// <summary>
    /// Tries a snapshot of a typed state after 1, 2, 4, … commands, so that a state that cannot be saved is reported during development and
    /// not at the first compaction. The state is also measured whenever the commands could have enlarged it considerably.
    /// </summary>
    public void OnApplied(ReadOnlySpan<ReadOnlyMemory<byte>> commands)
    {
        _hasState = true;
        if (!_isTyped)
            return;
        _commandCount += commands.Length;
        foreach (var command in commands)
            _commandBytesSinceMeasuring += command.Length;
        var isTrialDue = _commandCount >= _nextTrialAt;
        var mayHaveGrown = _commandBytesSinceMeasuring >= Math.Max(_snapshotBytes, SmallStateBytes)
            || _commandBytesSinceMeasuring * _growthPerCommandByte >= MaxUnmeasuredGrowth;
        if (!isTrialDue && !mayHaveGrown)
            return;
        _nextTrialAt = isTrialDue ? 2 * _commandCount : _nextTrialAt;
        try
        {
            RecordSize(getMachine().TypedState?.Measure() ?? 0);
            if (isTrialDue && _snapshotBytes <= SmallStateBytes)
            {
                _ = Save();
                context.HasFailedSnapshot = false;
            }
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            _commandBytesSinceMeasuring = 0;
            context.ReportFailedSnapshot(error);
        }
    }

    // A snapshot replaces the commands that would show that another release's addition was used.
    private void CheckSkippedValues(Queue<ReadOnlyMemory<byte>> pieces)
    {
        if (getMachine().TypedState?.FindUnknownPart([.. pieces]) is not { } part)
            return;
        var cause = UnknownDataException.Create("its snapshot", part.Name, canBeDiscarded: !part.IsUnreadable);
        throw new InvalidDataException($"The group stops on this node, because {cause.Message}.", cause);
    }

    private void ReportLargeCopy(Exception? fileError)
    {
        if (!Interlocked.Exchange(ref _hasReportedLargeCopy, true))
            GroupsLog.SnapshotCopyIsLarge(context.Logger, fileError, context.GroupId, Memory.MaxSnapshotCopyBytes);
    }

    private void RecordSize(long bytes)
    {
        if (_commandBytesSinceMeasuring > 0)
            _growthPerCommandByte = Math.Max(0, bytes - _snapshotBytes) / (double)_commandBytesSinceMeasuring;
        (_snapshotBytes, _commandBytesSinceMeasuring) = (bytes, 0);
        if (_isTyped && bytes > Memory.MaxDecodedJsonBytes && !Interlocked.Exchange(ref _hasReportedLargeState, true))
            GroupsLog.StateIsNotVerified(context.Logger, context.GroupId, bytes);
    }
}
