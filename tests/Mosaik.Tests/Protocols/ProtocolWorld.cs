using Mosaik.Networking;
using Mosaik.Protocols;
using Mosaik.Testing;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Protocols;

/// <summary>Two simulated nodes that know each other, and a protocol that responds to each string with its length.</summary>
internal sealed record ProtocolWorld(SimulatedWorld World, Network Server, Network Client, ListLogger Log)
{
    public static ProtocolDefinition<string, int> Lengths { get; } = new("/test/lengths/1");

    public static void Run(Func<ProtocolWorld, Task> test, ulong seed = 1)
    {
        using var world = new SimulatedWorld(seed);
        world.Run(async () =>
        {
            var log = new ListLogger();
            var server = await world.StartAsync("protocols", new NetworkOptions { LoggerFactory = log });
            var client = await world.StartAsync("protocols");
            await client.SyncWithAsync(server.Local.Address);
            await test(new ProtocolWorld(world, server, client, log));
        });
    }

    public static async Task AnswerAsync(Link<int, string> link, CancellationToken stop)
    {
        await foreach (var text in link.ReadAllAsync(stop))
            await link.SendAsync(text.Length, stop);
    }

    public static async Task<int> AskAsync(Link<string, int> link, string text)
    {
        await link.SendAsync(text);
        return await link.ReceiveAsync();
    }

    public static Task<LinkException> RefusedAsync(Link<string, int> link) => Assert.ThrowsAsync<LinkException>(() => AskAsync(link, "may I"));

    public ProtocolListener Listen(ListenerOptions? options = null) => Server.Protocols.Listen(Lengths, AnswerAsync, options);

    public Task<Link<string, int>> DialAsync(DialOptions? options = null) =>
        Client.Protocols.DialAsync(Lengths, Server.Local.Id, options).AsTask();

    public Task DelayAsync(double seconds) => World.DelayAsync(TimeSpan.FromSeconds(seconds));
}
