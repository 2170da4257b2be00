using Mosaik.Primitives;

namespace Mosaik.Monitoring;

/// <summary>
/// The status of a stream's producer or consumers on one node. All local consumers of a stream are reported together.
/// </summary>
public sealed record StreamFigures
{
    /// <summary>Gets the id of the stream.</summary>
    public required StreamId Id { get; init; }

    /// <summary>Gets the name of the message type, as declared on the reporting node.</summary>
    public string Datum { get; init; } = "";

    /// <summary>Gets whether this entry describes the stream's producer (true) or its consumers (false).</summary>
    public bool IsProducer { get; init; }

    /// <summary>
    /// Gets the number of connected consumers (for a producer) or connected producers (for consumers).
    /// </summary>
    public int Connected { get; init; }

    /// <summary>
    /// Gets the total number of messages. A producer counts each message once per consumer that it was sent to;
    /// consumers count the messages that the application has read.
    /// </summary>
    public long Datums { get; init; }

    /// <summary>Gets the total payload size, in bytes, of the messages counted by <see cref="Datums"/>.</summary>
    public long Bytes { get; init; }

    /// <summary>
    /// Gets, for a producer, the number of messages that its consumers missed because they were too slow.
    /// </summary>
    public long Missed { get; init; }
}
