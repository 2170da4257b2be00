namespace Mosaik.Waiting;

/// <summary>A wait that can be queued in an <see cref="IntrusiveList{T}"/>. Its links are guarded by the lock of the list's owner.</summary>
internal abstract class QueuedWait<TWait, T>(TaskScheduler scheduler) : WaitSource<T>(scheduler), IIntrusiveNode<TWait>
    where TWait : QueuedWait<TWait, T>
{
    public TWait? Previous { get; set; }

    public TWait? Next { get; set; }
}
