namespace Mosaik.Waiting;

/// <summary>
/// A pending async operation that can be a node in an <see cref="IntrusiveList{T}"/>. Access <see cref="Previous"/> and <see cref="Next"/>
/// only under the lock that protects the list.
/// </summary>
internal abstract class QueuedWait<TWait, T>(TaskScheduler scheduler) : WaitSource<T>(scheduler), IIntrusiveNode<TWait>
    where TWait : QueuedWait<TWait, T>
{
    public TWait? Previous { get; set; }

    public TWait? Next { get; set; }
}
