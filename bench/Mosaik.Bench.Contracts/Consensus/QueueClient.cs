using System.Threading.Channels;

namespace Mosaik.Bench.Contracts.Consensus;

/// <summary>A process that enqueues jobs and completes them. Only completed jobs are counted.</summary>
public abstract class QueueClient : ConsensusMember
{
    private const int MaxBacklog = 1024;

    // Without this bound, the enqueuers would build a backlog and take the CPU from the worker.
    private readonly Channel<bool> _backlog = Channel.CreateBounded<bool>(MaxBacklog);
    private long _handled;

    /// <inheritdoc/>
    protected override long CompletedCount => Interlocked.Read(ref _handled);

    /// <inheritdoc/>
    protected override bool HasBacklog => _backlog.Reader.Count > 0;

    /// <inheritdoc/>
    protected override Task WaitForLeadershipAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <inheritdoc/>
    protected override bool IsLossOfLeadership(Exception failure) => false;

    /// <inheritdoc/>
    protected sealed override async ValueTask ExecuteAsync(ReadOnlyMemory<byte> command)
    {
        await _backlog.Writer.WriteAsync(true);
        await EnqueueAsync(command);
    }

    /// <summary>Enqueues a job, and waits for its confirmation.</summary>
    protected abstract ValueTask EnqueueAsync(ReadOnlyMemory<byte> payload);

    /// <summary>Records that the worker has handled a job.</summary>
    protected void OnHandled()
    {
        Interlocked.Increment(ref _handled);
        _backlog.Reader.TryRead(out _);
    }
}
