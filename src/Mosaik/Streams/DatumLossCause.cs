namespace Mosaik.Streams;

/// <summary>The reason that messages were not delivered to a consumer's application.</summary>
public enum DatumLossCause
{
    /// <summary>The consumer could not deserialize the message.</summary>
    Undecodable = 0,

    /// <summary>The message exceeds <see cref="ConsumerOptions{T}.MaxDatumBytes"/>.</summary>
    TooLarge = 1,

    /// <summary>
    /// The producer disconnected the consumer for reading too slowly. The consumer resubscribes shortly afterwards, and messages sent in
    /// the meantime are lost. A producer that is disposed also gives up a consumer that does not read.
    /// </summary>
    TooSlow = 2,

    /// <summary>
    /// The consumer has reconnected to a producer, and has missed the messages that were sent in between. With
    /// <see cref="ConsumerOptions{T}.ReportDisconnects"/>, each lost connection is also reported immediately.
    /// </summary>
    Disconnected = 3,

    /// <summary>The handler of a shared subscription has thrown in each attempt, so the message was skipped.</summary>
    HandlerFailed = 4,
}
