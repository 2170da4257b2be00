using Mosaik.Networking.Frames;
using Mosaik.Streams.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <summary>A sender that waits in line for room or for the producer to come online.</summary>
/// <remarks>All but <see cref="Completion"/> is guarded by the producer's lock.</remarks>
internal sealed class PendingSend<T>
{
    /// <summary>A sender with its datum and its reference to the encoded one.</summary>
    public PendingSend(T datum, SharedFrame frame, ProducerHandle handle, TaskScheduler scheduler)
        : this(handle, scheduler)
    {
        Datum = datum;
        Frame = frame;
    }

    /// <summary>Somebody who only wants to know when there is room.</summary>
    public PendingSend(ProducerHandle handle, TaskScheduler scheduler)
    {
        Handle = handle;
        Completion = new Completion(scheduler);
    }

    /// <summary>The value, for criteria and for the sink of undelivered datums.</summary>
    public T? Datum { get; }

    /// <summary>The encoded datum; null if there is none to publish.</summary>
    public SharedFrame? Frame { get; set; }

    /// <summary>The subscriptions that the datum is for; null for all.</summary>
    public List<Backlog>? Recipients { get; init; }

    /// <summary>The producer handle it came from.</summary>
    public ProducerHandle Handle { get; }

    /// <summary>Its place in the line; null once it was served or withdrawn.</summary>
    public LinkedListNode<PendingSend<T>>? Node { get; set; }

    /// <summary>Ends the wait.</summary>
    public Completion Completion { get; }
}
