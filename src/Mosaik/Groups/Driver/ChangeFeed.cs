using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Watching;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver;

/// <summary>
/// Shares a <see cref="ChangeFeedCore"/> between the group's event loop, which fills it, and the application's readers. Thread-safe. No
/// application code runs under its lock.
/// </summary>
internal sealed class ChangeFeed(GroupContext context, bool appliesWholeLog)
{
    private readonly Lock _lock = new();
    private readonly ChangeFeedCore _core = new(context.Options.WatchCapacity, context.Options.MaxWatchBytes, appliesWholeLog);
    private Completion? _nextChange; // null while no reader waits
    private Exception? _error;

    /// <summary>Retains a copy of an applied command. The original would keep a whole message or log segment in memory.</summary>
    public void Append(LogCursor position, ReadOnlySpan<byte> command, object? reply)
    {
        var copy = command.ToArray();
        lock (_lock)
            _core.Append(position, copy, reply);
    }

    /// <inheritdoc cref="ChangeFeedCore.Restart"/>
    public void Restart(LogCursor position)
    {
        lock (_lock)
            _core.Restart(position);
    }

    /// <summary>Releases the commands up to the commit index of a published status to the readers.</summary>
    public void Publish(in RaftStatus status, UniqueId? lineage)
    {
        if (status.State == RaftState.Diverged)
        {
            if (_error is null) // only the loop sets the error
                Fail(new GroupDivergedException(context.GroupId, status.DivergedAt.GetValueOrDefault()));
            return;
        }

        lock (_lock)
        {
            if (_core.Publish(FeedView.Create(status, lineage, context.RequiresQuorum)))
                WakeReaders();
        }
    }

    /// <summary>Makes each reader throw an error instead of waiting for further commands.</summary>
    public void Fail(Exception error)
    {
        lock (_lock)
        {
            _error ??= error;
            WakeReaders();
        }
    }

    /// <summary>Waits for the item after a checkpoint.</summary>
    public async ValueTask<FeedItem> ReadAsync(GroupCheckpoint after, CancellationToken cancellationToken)
    {
        while (true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            Completion nextChange;
            lock (_lock)
            {
                if (_core.Read(after) is { } item)
                    return item;
                if (_error is not null)
                    throw _error;
                nextChange = _nextChange ??= new Completion(context.Scheduler);
            }

            await nextChange.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    private void WakeReaders()
    {
        _nextChange?.TrySetResult(); // posts the continuations to the scheduler
        _nextChange = null;
    }
}
