using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Mosaik.Primitives;

namespace Mosaik.Tests.Discovery;

/// <summary>Tests peers configured by a host name that resolves late or changes its address.</summary>
public sealed class HostNameSearchTests : IDisposable
{
    private const int Port = 7001;

    private static readonly SecretKey Other = SecretKey.FromText("the other container");

    private readonly DiscoveryWorld _world = new();
    private readonly Dictionary<string, IPAddress> _names = new(StringComparer.Ordinal);
    private readonly Events _events = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_resolvable_name_is_used_immediately_without_a_warning() => _world.Run(async () =>
    {
        await StartOtherAsync("10.1.0.1");
        var node = await StartAsync($"{Other.PeerId}@other:{Port}");
        await _world.UntilAsync(() => node.Discovery.Catalog.Get(Other.PeerId) is not null, TimeSpan.FromMilliseconds(500), "met");
        Assert.Empty(_events.Warnings);
    });

    [Fact]
    public void A_name_that_resolves_after_half_an_hour_is_found_with_one_warning() => _world.Run(async () =>
    {
        var began = _world.Scheduler.Now;
        var node = await StartAsync($"{Other.PeerId}@other:{Port}");
        Assert.Equal(began, _world.Scheduler.Now);
        await _world.DelayAsync(TimeSpan.FromMinutes(30));
        await StartOtherAsync("10.1.0.1");
        await _world.UntilAsync(() => node.Discovery.Catalog.Get(Other.PeerId) is not null, TimeSpan.FromSeconds(15), "met");
        Assert.Single(_events.Warnings, 2040);
    });

    [Fact]
    public void A_peer_that_was_replaced_is_found_at_its_new_address_before_it_is_forgotten() => _world.Run(async () =>
    {
        var first = await StartOtherAsync("10.1.0.1");
        var node = await StartAsync($"{Other.PeerId}@gone:{Port},other:{Port}");
        await _world.UntilAsync(() => node.Discovery.Catalog.Get(Other.PeerId) is not null, TimeSpan.FromSeconds(1), "met");
        await _world.DelayAsync(TimeSpan.FromSeconds(20));
        first.Abort();
        await first.Completion;
        var second = await StartOtherAsync("10.1.0.2");
        await _world.UntilAsync(() => second.Discovery.Catalog.Get(node.Local.Id) is not null, TimeSpan.FromSeconds(60), "met again");
    });

    [Fact]
    public void A_node_may_name_itself() => _world.Run(async () =>
    {
        await StartAsync($"{Other.PeerId}@myself:{Port}", Other);
        await _world.DelayAsync(TimeSpan.FromMinutes(1));
        Assert.Empty(_events.Warnings);
    });

    private Task<Network> StartOtherAsync(string address)
    {
        _names["other"] = IPAddress.Parse(address);
        return _world.StartAsync(key: Other, configure: o => o with { BindAddresses = [new(_names["other"], Port)] });
    }

    private Task<Network> StartAsync(string peer, SecretKey? key = null) => _world.StartAsync(key: key, configure: o => o with
    {
        Peers = [peer],
        LoggerFactory = _events,
        HostLookup = (name, _) => _names.TryGetValue(name, out var address)
            ? Task.FromResult<IPAddress[]>([address])
            : Task.FromException<IPAddress[]>(new SocketException((int)SocketError.HostNotFound)),
    });

    private sealed class Events : ILoggerFactory, ILogger
    {
        public List<int> Warnings { get; } = [];

        public ILogger CreateLogger(string categoryName) => this;

        public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
            Warnings.Add(eventId.Id);

        public void Dispose()
        {
        }
    }
}
