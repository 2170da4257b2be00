// A replica of a web service that uses all integrations of docs/integrations, through the public API only. It prints "node ADDRESS", then "url URL"
// when it listens, and shuts down gracefully when stdin closes. Timeouts are long enough for a busy machine.
using System.Net;
using Microsoft.AspNetCore.DataProtection;
using Mosaik;
using Mosaik.AspNetCore;
using Mosaik.Hosting.Tests.Web;
using Mosaik.Tests;
using Mosaik.Web.Replica;
using Orleans.Configuration;
using Yarp.ReverseProxy.Configuration;
using ZiggyCreatures.Caching.Fusion;

if (args is ["starve"])
{
    StarvedPool.Run();
    return;
}

var (silence, hour) = (TimeSpan.FromSeconds(30), TimeSpan.FromHours(1));
var builder = WebApplication.CreateSlimBuilder(args);
var (services, settings) = (builder.Services, builder.Configuration);
builder.Logging.AddSimpleConsole(static o => (o.SingleLine, o.TimestampFormat) = (true, "HH:mm:ss.fff ")).SetMinimumLevel(LogLevel.Warning).AddFilter("Orleans", LogLevel.Error);
services.Configure<HostOptions>(static o => o.ShutdownTimeout = BusyMachine.Timeout);

if (settings.GetValue<bool>("Drill"))
{
    await using var drill = RestoreDrill.Build(builder);
    await RunAsync(drill);
    return;
}

SwitchedSocket? socket = null;
settings.AddMosaik();
services.AddMosaik("shop", o => OpenNode.Configure(settings.GetValue<bool>("CanBeCut") ? o with { SocketFactory = at => socket = new(at) } : o))
    .AddMap<string, string>("settings")
    .AddRateLimits(BusyMachine.Timeout);
services.AddSignalR(static o => o.ClientTimeoutInterval = o.HandshakeTimeout = BusyMachine.Timeout).AddMosaik();
services.AddSession(static o => o.IOTimeout = BusyMachine.Timeout).AddMosaikCache(o => o with { ResponseTimeout = silence });
services.AddDataProtection().SetApplicationName("shop").PersistKeysToMosaik(configure: static o => o with { WriteTimeout = BusyMachine.Timeout });
services.AddAuthentication().AddCookie(static o => o.Cookie.Path = "/visit"); // the output cache skips authenticated requests
services.AddHybridCache(o => o.DefaultEntryOptions = new() { Expiration = hour, LocalCacheExpiration = hour }).AddMosaik();
services.AddMosaikOutputCache(o => o.DefaultExpirationTimeSpan = hour);
services.AddFusionCache().WithMosaikBackplane().WithDefaultEntryOptions(o => (o.Duration, o.SkipBackplaneNotifications) = (hour, true));
services.AddMosaikLocks(o => o.Lease = silence);
services.AddRateLimiter(limits => limits.AddPolicy("ten", context => MosaikRateLimitPartition.GetFixedWindowLimiter(
    context, $"{context.Request.RouteValues["user"]}", _ => new() { PermitLimit = 10, Window = hour }, "ten")));
services.AddMosaikServiceAnnouncement("shop");
services.AddServiceDiscoveryCore().AddMosaikServiceEndpointProvider(); // the core alone: no name goes to DNS
services.AddHttpClient("shop", static http => http.BaseAddress = new("http://shop")).AddServiceDiscovery();
services.AddReverseProxy().AddServiceDiscoveryDestinationResolver().LoadFromMemory(
    [new() { RouteId = "all", ClusterId = "shop", Match = new() { Path = "/proxied" }, Transforms = [new Dictionary<string, string> { ["PathSet"] = "/name" }] }],
    [new() { ClusterId = "shop", LoadBalancingPolicy = "RoundRobin", Destinations = new Dictionary<string, DestinationConfig> { ["all"] = new() { Address = "http://shop" } } }]);
foreach (var provider in (string[])["Clustering", "GrainStorage:Default", "Reminders"])
    settings.AddInMemoryCollection([new($"Orleans:{provider}:ProviderType", "Mosaik"), new($"Orleans:{provider}:Timeout", $"{BusyMachine.Timeout}")]);
builder.UseOrleans(silo => silo
    .ConfigureEndpoints(IPAddress.Loopback, settings.GetValue<int>("SiloPort"), gatewayPort: 0)
    .Configure<ReminderOptions>(static o => o.MinimumReminderPeriod = AlarmGrain.Period)
    .Configure<ClusterMembershipOptions>(o => o.ProbeTimeout = silence / o.NumMissedProbesLimit));

await using var app = builder.Build();
app.UseAuthentication().UseSession().UseOutputCache().UseRateLimiter();
app.MapMosaikHealthChecks();
app.MapReverseProxy();
app.MapTestEndpoints();
app.MapGet("/cut/{isCut}", (bool isCut) => socket!.IsCut = isCut); // tests call this only if CanBeCut is set
await RunAsync(app);

static async Task RunAsync(WebApplication app)
{
    var node = app.Services.GetRequiredService<Network>().Local;
    Console.WriteLine($"node {node.Id}@{node.Address.EndPoints.First()}");
    new Thread(() =>
    {
        Console.In.ReadToEnd();
        app.Lifetime.StopApplication();
    })
    { IsBackground = true }.Start();
    await app.StartAsync();
    Console.WriteLine($"url {app.Urls.Single()}");
    await app.WaitForShutdownAsync();
}
