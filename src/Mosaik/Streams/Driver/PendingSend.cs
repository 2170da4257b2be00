using Mosaik.Networking.Frames;
using Mosaik.Streams.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <summary>A queued send that waits for buffer space or for the producer to come online.</summary>
/// <remarks>All members except <see cref="Completion"/> are guarded by the producer's lock.</remarks>
internal sealed class PendingSend<T>
{
    /// <summary>Creates a pending send that takes ownership of the frame reference.</summary>
    public PendingSend(T message, SharedFrame frame, ProducerHandle handle, TaskScheduler scheduler)
        : this(handle, scheduler)
    {
        Message = message;
        Frame = frame;
    }

    /// <summary>Creates a wait for buffer space, without a message.</summary>
    public PendingSend(ProducerHandle handle, TaskScheduler scheduler)
    {
        Handle = handle;
        Completion = new Completion(scheduler);
    }

    /// <summary>The original message. It is needed to evaluate filters and to report the message as undelivered.</summary>
    public T? Message { get; }

    /// <summary>The encoded message, or null if there is nothing to publish.</summary>
    public SharedFrame? Frame { get; set; }

    /// <summary>The target subscriptions, or null for all.</summary>
    public List<Backlog>? Recipients { get; init; }

    /// <summary>The producer handle that started the send.</summary>
    public ProducerHandle Handle { get; }

    /// <summary>This send's element in the linked send queue. Null once the send has completed or been withdrawn.</summary>
    public LinkedListNode<PendingSend<T>>? QueueNode { get; set; }

    public Completion Completion { get; }
}
