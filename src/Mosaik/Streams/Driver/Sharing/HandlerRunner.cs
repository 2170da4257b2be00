using System.Diagnostics;
using Mosaik.Diagnostics;
using Mosaik.Primitives;

namespace Mosaik.Streams.Driver.Sharing;

/// <summary>Runs one attempt of a member's handler, with the span and the duration of OpenTelemetry's semantic conventions for messaging.</summary>
internal sealed class HandlerRunner<T>(StreamContext context, StreamId stream, string subscription, Func<StreamMessage<T>, CancellationToken, Task> handler)
{
    private readonly GuardedHistogram _duration = context.Metrics.CreateProcessDuration();
    private readonly string _network = context.NetworkId.ToString("S", null);
    private readonly string _destination = stream.Name ?? stream.ToString("S", null);

    /// <summary>Runs the handler, and passes its exception on.</summary>
    /// <param name="message">The message.</param>
    /// <param name="trace">The encoded trace context of the message's writer, if any.</param>
    /// <param name="cancellationToken">The handler's token.</param>
    public Task RunAsync(StreamMessage<T> message, byte[]? trace, CancellationToken cancellationToken) =>
        context.Options.RepeatsHandlers ? RunTwiceAsync(message, trace, cancellationToken)
        : Tracing.IsEnabled || _duration.Enabled ? ObserveAsync(message, trace, cancellationToken)
        : handler(message, cancellationToken);

    private async Task RunTwiceAsync(StreamMessage<T> message, byte[]? trace, CancellationToken cancellationToken)
    {
        await ObserveAsync(message, trace, cancellationToken).ConfigureAwait(false);
        await ObserveAsync(message, trace, cancellationToken).ConfigureAwait(false);
    }

    private async Task ObserveAsync(StreamMessage<T> message, byte[]? trace, CancellationToken cancellationToken)
    {
        var tags = new TagList
        {
            { "network", _network }, { "messaging.system", "mosaik" }, { "messaging.destination.name", _destination },
            { "messaging.operation.name", "process" }, { "messaging.operation.type", "process" }, { "messaging.destination.subscription.name", subscription },
        };
        var span = Tracing.IsEnabled ? StreamTrace.StartProcessSpan(_destination, trace, tags) : null;
        Activity.Current = span;
        var startedAt = context.Now;
        Exception? failure = null;
        try
        {
            await handler(message, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception error)
        {
            failure = error;
            tags.Add("error.type", error.GetType().FullName);
            throw;
        }
        finally
        {
            _duration.Record((context.Now - startedAt).TotalSeconds, tags);
            Tracing.StopSpan(span, failure);
        }
    }
}
