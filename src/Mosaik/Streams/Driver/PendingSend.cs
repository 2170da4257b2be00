using Mosaik.Networking.Frames;
using Mosaik.Streams.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <summary>A queued send that waits for buffer space or for the producer to come online.</summary>
/// <remarks>All members except <see cref="Completion"/> are guarded by the producer's lock.</remarks>
internal sealed class PendingSend<T>(T? message, SharedFrame? frame, ProducerHandle handle, TaskScheduler scheduler)
{
    /// <summary>The original message. It is needed to evaluate filters and to report the message as undelivered.</summary>
    public T? Message { get; } = message;

    /// <summary>
    /// The encoded message, to which the send owns one reference. Null if the caller only waits, or the send has left the queue.
    /// </summary>
    public SharedFrame? Frame { get; set; } = frame;

    /// <summary>The target subscriptions, or null for all.</summary>
    public List<Backlog>? Recipients { get; init; }

    /// <summary>The marks of the handlers and loops that have made the write.</summary>
    public ReadingScope[] Scopes { get; init; } = [];

    /// <summary>Whether the message has entered the reserve, so that only its writer still waits.</summary>
    public bool IsPublished { get; set; }

    /// <summary>The producer handle that started the send.</summary>
    public ProducerHandle Handle { get; } = handle;

    /// <summary>This send's element in the linked send queue. Null once the send has completed or been withdrawn.</summary>
    public LinkedListNode<PendingSend<T>>? QueueNode { get; set; }

    public Completion Completion { get; } = new(scheduler);

    /// <summary>Ends the wait of a send that has left the queue. An error would tell the writer of a published message that it was not sent.</summary>
    public void Fail(Exception error) => _ = IsPublished ? Completion.TrySetResult() : Completion.TrySetException(error);
}
