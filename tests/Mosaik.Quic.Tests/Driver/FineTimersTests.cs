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
    public void From_the_first_connection_to_the_last() => _world.Run(async () =>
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
    public void An_endpoint_that_ends_with_connections_takes_its_request_back(bool isAborted) => _world.Run(async () =>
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
    public void Only_the_clock_of_windows_is_asked()
    {
        Assert.Null(new TimerResolutionRequest(_world.Time).Coarse);
        Assert.Equal(OperatingSystem.IsWindows(), new TimerResolutionRequest(TimeProvider.System).Coarse is not null);
    }

    private QuicOptions WithCoarseClock(QuicOptions options) => options with { TimeProvider = new CoarseClock(_world.Time, _requests) };

    private sealed class CoarseClock(TimeProvider time, List<bool> requests) : ForwardingClock(time), ICoarseClock
    {
        public void RequestHighResolution(bool isRequested) => requests.Add(isRequested);
    }
}
