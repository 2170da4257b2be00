using Mosaik.Primitives;

namespace Mosaik.Streams;

/// <summary>A message that a member of a shared subscription handles.</summary>
/// <typeparam name="T">The message type.</typeparam>
/// <param name="Value">The value that the producer has written.</param>
/// <param name="ProducerId">The id of the producing node.</param>
/// <param name="Generation">
/// A number that changes whenever the producer may have sent the message's key to another member since the key's previous message on this
/// member. Keep it beside the state of a key, and load that state again if it differs. It also changes needlessly, for example when a producer
/// connects. Compare it only for equality.
/// </param>
public readonly record struct StreamMessage<T>(T Value, PeerId ProducerId, long Generation);
