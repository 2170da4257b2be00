using Mosaik;

namespace OrderBook;

/// <summary>Consumes the fills. It does not need to know about orders or matchers.</summary>
internal static class Observer
{
    public static async Task RunAsync(Network network, Action<string> say, CancellationToken cancellation)
    {
        await using var fills = network.Streams.Consume<Fill>();
        for (var i = 0; i < Scenario.Fills; i++)
            say($"observed {await fills.ReadAsync(cancellation)}");
    }
}
