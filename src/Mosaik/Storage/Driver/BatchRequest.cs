using Mosaik.Primitives;
using Mosaik.Storage.Protocol;

namespace Mosaik.Storage.Driver;

/// <summary>
/// A batch of Raft log changes that a group passes to the <see cref="SharedFlusher"/>. The flusher can write the batches of several groups
/// to one shared file (the redo log), so that they need only one fsync.
/// </summary>
/// <param name="Group">The group's id.</param>
/// <param name="Writer">Writes the group's own log files (segments).</param>
/// <param name="Batch">The batch.</param>
/// <param name="FlushLock">
/// Serializes the fsyncs of the group's segments, because an operating system may report a write error to only one of two concurrent fsyncs.
/// </param>
/// <param name="Done">Called on a disk thread when the batch is durable or has failed.</param>
internal sealed record BatchRequest(GroupId Group, JournalWriter Writer, JournalJob.Batch Batch, Lock FlushLock, Action<DiskJob> Done)
{
    /// <summary>Writes the batch with its own fsync. The job also holds the outcome of a batch that was written through the redo log.</summary>
    public DiskJob Job { get; } = new(() =>
    {
        lock (FlushLock)
            Writer.Execute(Batch);
    });

    /// <summary>An upper bound for the size of the batch on disk.</summary>
    public long MaxBytes => BatchHeader.GetBatchSize(Batch.Changes.MaxBodyBytes);
}
