using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Tests.Web.Caching;

/// <summary>Three replicas of a web application on loopback, each with a node and an HTTP port of its own.</summary>
/// <param name="add">The services of a replica.</param>
/// <param name="map">Its middleware and endpoints.</param>
internal sealed class Farm(Action<WebApplicationBuilder> add, Action<WebApplication>? map = null) : IAsyncDisposable
{
    private const int Count = 3;

    private readonly WebApplication?[] _apps = new WebApplication?[Count];
    private readonly SwitchedSocket[] _sockets = [NewSocket(), NewSocket(), NewSocket()];
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("mosaik-farm-");

    /// <summary>Further settings below <c>Mosaik</c>, as <c>key=value</c>; <c>{dir}</c> is a folder of the replica.</summary>
    public string[] Settings { get; init; } = [];

    /// <summary>The log messages of all replicas.</summary>
    public CapturedLog Lines { get; } = new();

    /// <summary>An HTTP client that sends its cookies to all replicas, like a browser behind a load balancer.</summary>
    public HttpClient Browser { get; } = new(new SocketsHttpHandler { UseProxy = false }) { Timeout = BusyMachine.Timeout };

    public T Service<T>(int replica)
        where T : notnull => App(replica).Services.GetRequiredService<T>();

    public T[] All<T>()
        where T : notnull => [.. Enumerable.Range(0, Count).Select(Service<T>)];

    public Task<string> GetAsync(int replica, string path) => Browser.GetStringAsync(App(replica).Urls.First() + path);

    /// <summary>Starts all at once, and waits until they are ready.</summary>
    public async Task<Farm> StartAsync()
    {
        await Task.WhenAll(Enumerable.Range(0, Count).Select(StartAsync));
        return this;
    }

    /// <summary>Starts a replica, and waits until it is ready.</summary>
    public async Task StartAsync(int replica)
    {
        await LaunchAsync(replica);
        await BusyMachine.UntilAsync(async () => (await Hosts.CheckAsync(App(replica), "ready")).Status == HealthStatus.Healthy);
    }

    /// <summary>Starts a replica on a dedicated thread, because Data Protection blocks the start until it has its keys.</summary>
    public async Task LaunchAsync(int replica)
    {
        var (builder, socket) = (WebApplication.CreateEmptyBuilder(new WebApplicationOptions()), _sockets[replica]);
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        builder.Logging.AddProvider(Lines);
        builder.Configuration.AddInMemoryCollection(SettingsOf(replica).Select(static s => s.Split('=', 2))
            .Select(static s => KeyValuePair.Create("Mosaik:" + s[0], (string?)s[1])));
        builder.Services.AddRouting();
        add(builder);
        builder.Services.AddProtocolNode("farm", options => Hosts.FastShutdown(options) with { SocketFactory = _ => socket });
        var app = _apps[replica] = builder.Build();
        map?.Invoke(app);
        await Task.Factory.StartNew(() => app.StartAsync(), default, TaskCreationOptions.LongRunning, TaskScheduler.Default).Unwrap();
    }

    /// <summary>Stops a replica. A killed replica sends no leave notification. A restart uses a new port.</summary>
    public async Task StopAsync(int replica, bool isKilled = false)
    {
        if (_apps[replica] is not { } app)
            return;
        if (isKilled)
            Service<Network>(replica).Abort();
        await app.StopAsync();
        await app.DisposeAsync();
        _sockets[replica].Dispose();
        (_apps[replica], _sockets[replica]) = (null, NewSocket());
    }

    public void SetIsolated(int replica, bool isIsolated) => _sockets[replica].IsCut = isIsolated;

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(Enumerable.Range(0, Count).Select(replica => StopAsync(replica, isKilled: true)));
        Array.ForEach(_sockets, static socket => socket.Dispose());
        Browser.Dispose();
        Lines.Dispose();
        _folder.Delete(recursive: true);
    }

    /// <summary>Binds the port before the node starts, so that every replica can be configured with all addresses.</summary>
    private static SwitchedSocket NewSocket() => new(new IPEndPoint(IPAddress.Loopback, 0));

    private WebApplication App(int replica) => _apps[replica] ?? throw new InvalidOperationException($"Replica {replica} does not run.");

    private IEnumerable<string> SettingsOf(int replica) =>
    [
        $"Secret=replica {replica}", $"Listen={_sockets[replica].LocalEndPoint}",
        .. _sockets.Select(static (socket, i) => $"Peers:{i}={SecretKey.FromText($"replica {i}").PeerId}@{socket.LocalEndPoint}"),
        .. Settings.Select(s => s.Replace("{dir}", Path.Combine(_folder.FullName, $"{replica}"), StringComparison.Ordinal)),
    ];
}
