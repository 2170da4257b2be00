using Mosaik.Quic.Driver.Timers;
using Mosaik.Testing;

namespace Mosaik.Quic.Tests.Driver;

/// <summary>An endpoint requests high-resolution timers while it has connections, and always releases the request.</summary>
public sealed class FineTimersTests : IDisposable
{
    private readonly DriverWorld _world = new();
    private readonly List<bool> _requests = [];

    public void Dispose() => _world.Dispose();

    [Fact]
    public void High_resolution_is_requested_while_any_connection_exists() => _world.Run(async () =>
    {
        var (server, client) = (_world.Add(WithCoarseClock), _world.Add());
        Assert.Empty(_requests);
        var (first, second) = (await DriverWorld.Connect(client, server), await DriverWorld.Connect(client, server));
        await first.DisposeAsync();
        await _world.Delay(TimeSpan.FromSeconds(5));
        Assert.Equal([true], _requests);

        await second.DisposeAsync();
        await _world.Delay(TimeSpan.FromSeconds(5));
        Assert.Equal([true, false], _requests);

        await DriverWorld.Connect(server, client);
        Assert.Equal([true, false, true], _requests);
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Closing_an_endpoint_with_connections_releases_its_request(bool isAborted) => _world.Run(async () =>
    {
        var client = _world.Add(WithCoarseClock);
        await DriverWorld.Connect(client, _world.Add());
        if (isAborted)
            client.Abort();
        await client.DisposeAsync();
        await _world.Delay(TimeSpan.FromSeconds(5));
        Assert.Equal([true, false], _requests);
    });

    [Fact]
    public void Only_the_windows_system_clock_needs_the_request()
    {
        Assert.Null(new TimerResolutionRequest(_world.Time).CoarseClock);
        Assert.Equal(OperatingSystem.IsWindows(), new TimerResolutionRequest(TimeProvider.System).CoarseClock is not null);
    }

    private QuicOptions WithCoarseClock(QuicOptions options) => options with { TimeProvider = new CoarseClock(_world.Time, _requests) };

    private sealed class CoarseClock(TimeProvider time, List<bool> requests) : ForwardingClock(time), ICoarseClock
    {
        public void RequestHighResolution(bool isRequested) => requests.Add(isRequested);
    }
}
