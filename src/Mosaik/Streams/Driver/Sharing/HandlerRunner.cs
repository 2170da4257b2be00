using Mosaik.Diagnostics;
using Mosaik.Primitives;

namespace Mosaik.Streams.Driver.Sharing;

/// <summary>Runs one attempt of a member's handler.</summary>
internal sealed class HandlerRunner<T>(StreamContext context, StreamId stream, string subscription, Func<StreamMessage<T>, CancellationToken, Task> handler)
{
    /// <summary>Runs the handler, and passes its exception on.</summary>
    /// <param name="message">The message.</param>
    /// <param name="trace">The encoded trace context of the message's writer, if any.</param>
    /// <param name="cancellationToken">The handler's token.</param>
    public Task RunAsync(StreamMessage<T> message, byte[]? trace, CancellationToken cancellationToken)
    {
        _ = (context, stream, subscription, trace, Tracing.IsEnabled);
        return handler(message, cancellationToken);
    }
}
