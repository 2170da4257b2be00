namespace Mosaik.Waiting;

/// <summary>A wait that can stand in a <see cref="Chain{T}"/>, which belongs to its owner's lock.</summary>
internal abstract class QueuedWait<TWait, T>(TaskScheduler scheduler) : WaitSource<T>(scheduler), IChained<TWait>
    where TWait : QueuedWait<TWait, T>
{
    public TWait? Previous { get; set; }

    public TWait? Next { get; set; }
}
