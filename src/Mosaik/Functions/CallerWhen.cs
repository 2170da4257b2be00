using Mosaik.Streams;
using Mosaik.Streams.Driver;

namespace Mosaik.Functions;

/// <summary>Provides awaitable conditions on a function's handlers, as in <c>await caller.When.Available().AtLeast(2)</c>.</summary>
public sealed class CallerWhen
{
    private readonly ChannelSet _handlers;

    internal CallerWhen(ChannelSet handlers) => _handlers = handlers;

    /// <summary>Returns a condition that is met while at least one handler accepts this node's calls, even if the handler is busy.</summary>
    public ChannelCondition Available() => new(_handlers);

    /// <summary>Returns a condition that is met while no handler accepts this node's calls.</summary>
    public ChannelCondition Unavailable() => Available().Not();
}
