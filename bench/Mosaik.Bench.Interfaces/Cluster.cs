using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Mosaik.Hosting;
using Mosaik.Streams;

namespace Mosaik.Bench.Interfaces;

[Flags]
internal enum Setups
{
    None = 0,
    NoHost = 1,
    Host = 2,
    HostWithoutReadYourWrites = 4,
}

/// <summary>Three replicas in this process, with a key, a quorum and disks, that communicate over loopback.</summary>
internal sealed class Cluster(Setups setup) : IAsyncDisposable
{
    public const int Size = 3;
    public const string Name = "interfaces";

    private readonly CancellationTokenSource _stop = new();
    private readonly List<Task> _workers = [];
    private readonly Dictionary<Type, Array> _handles = [];

    public static SharedSubscriptionOptions<Order> Subscription { get; } = new() { Name = "receivers", Key = static order => order.Id };

    public string Key { get; } = $"{Guid.NewGuid():N}{Guid.NewGuid():N}";

    public string Directory { get; } = System.IO.Directory.CreateTempSubdirectory("mosaik-bench-").FullName;

    public List<Network> Nodes { get; } = [];

    public List<WebApplication> Hosts { get; } = [];

    public bool HasWorkers => _workers.Count > 0;

    public HttpClient Http { get; } = new();

    /// <summary>Starts the nodes. A host registers only what the row uses, so that idle objects cost the row nothing.</summary>
    public async Task StartAsync(Action<MosaikBuilder> register)
    {
        while (Nodes.Count < Size)
            Nodes.Add(setup == Setups.NoHost ? await Network.StartAsync(Name, Configure(new())) : await StartHostAsync(register));
        await Nodes[0].Discovery.DialAsync(Nodes.Skip(1).Select(static node => node.Local.Address));
    }

    /// <summary>Returns each replica's handle, from its host if it has one.</summary>
    public T[] Get<T>(Func<Network, T>? open = null)
        where T : notnull
    {
        if (!_handles.TryGetValue(typeof(T), out var handles))
        {
            var opened = Hosts is [] && open is not null ? Nodes.Select(open) : Hosts.Select(static host => host.Services.GetRequiredService<T>());
            _handles[typeof(T)] = handles = opened.ToArray();
        }

        return (T[])handles;
    }

    /// <summary>Runs a worker on each replica, unless a host does that.</summary>
    public void RunWithoutHost(Func<Network, CancellationToken, Task> worker)
    {
        foreach (var node in setup == Setups.NoHost ? Nodes : [])
            Run(stop => worker(node, stop));
    }

    public void Run(Func<CancellationToken, Task> worker) => _workers.Add(worker(_stop.Token));

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAny(Task.WhenAll(_workers));
        Http.Dispose();
        await Task.WhenAll(Hosts.Select(static host => host.StopAsync()));
        await Task.WhenAll(Hosts.Concat<IAsyncDisposable>(Nodes).Select(static owner => owner.DisposeAsync().AsTask()));
        _stop.Dispose();
        System.IO.Directory.Delete(Directory, recursive: true);
        await Task.WhenAll(_workers.Where(static worker => !worker.IsCanceled));
    }

    private NetworkOptions Configure(NetworkOptions options) => options with
    {
        Key = Key,
        Replicas = Size,
        BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)],
        DataDirectory = Path.Combine(Directory, $"{Nodes.Count}"),
        Allow = Allowances.NoPeers | Allowances.TemporaryDirectory,
    };

    private async Task<Network> StartHostAsync(Action<MosaikBuilder> register)
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        builder.Logging.ClearProviders().AddConsole(static console => console.LogToStandardErrorThreshold = LogLevel.Trace).SetMinimumLevel(LogLevel.Error);
        var mosaik = builder.AddMosaikCluster(Name, Configure);
        register(setup == Setups.Host ? mosaik : mosaik.UseReadYourWrites(false));
        var app = builder.Build();
        app.MapGet("/empty/{id}", static (int id) => id);
        app.MapGet("/orders/{id}", (int id) => app.Services.GetRequiredService<Shop>().Orders.Find(id)?.Value);
        app.MapPut("/orders/{id}", async (int id, Order order) => { await app.Services.GetRequiredService<Shop>().Orders.SetAsync(id, order); });
        Hosts.Add(app);
        await app.StartAsync();
        return app.Services.GetRequiredService<Network>();
    }
}
