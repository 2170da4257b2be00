using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Net;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.EntityFrameworkCore;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Workloads;
using RealWorld;

namespace Mosaik.Bench.Web.Blogs;

/// <summary>A replica of the RealWorld sample for benchmarks P2 and P3, on Mosaik or on PostgreSQL. Its 16 callers send HTTP requests to it.</summary>
internal sealed class BlogReplica(bool usesPostgres) : INodeRole
{
    private const int ArticleCount = 2000, CallerCount = 16;
    private const string Postgres = "Host=127.0.0.1;Port=7401;Username=postgres;Database=blog;Max Auto Prepare=40;No Reset On Close=true;GSS Encryption Mode=Disable";

    private readonly DiskFolder _folder = new();
    private readonly HttpClient _client = new(new SocketsHttpHandler { UseProxy = false });
    private readonly MeterListener _listener = new();
    private readonly ConcurrentDictionary<string, double> _gauges = new(StringComparer.Ordinal);
    private WebApplication _app = null!; // StartAsync sets the field
    private string[] _tokens = [], _slugs = [];

    public async Task<NodeReady> StartAsync(NodeStart start)
    {
        ListenToMemoryQuota();
        var builder = WebNode.Builder(start);
        builder.Logging.AddSimpleConsole().AddConsole(static console => console.LogToStandardErrorThreshold = LogLevel.Trace).SetMinimumLevel(LogLevel.Error);
        builder.Services.AddRealWorldApi().AddSingleton<IDataProtectionProvider>(new EphemeralDataProtectionProvider());
        if (usesPostgres)
        {
            builder.Services.AddDbContextPool<BlogContext>(static options => options.UseNpgsql(Postgres)).AddScoped<IStore, EfStore>();
        }
        else
        {
            builder.Services.AddSingleton(TimeProvider.System).AddSingleton<IStore, MosaikStore>()
                .AddMosaik("bench", _ => NodeOptions.Create(start, _folder.Path)).AddDatabase<Blog>("blog").AddWorkQueue<Mail>("mail").AddWorker<Mailer>();
        }

        _app = builder.Build();
        _app.MapRealWorldApi();
        await _app.StartAsync();
        _client.BaseAddress = new Uri($"http://{start.Address}/api/");
        if (!usesPostgres)
            await _app.Services.GetRequiredService<Blog>().When.Online();
        if (start.Key.Split(' ')[0] == start.Address)
            await (usesPostgres ? FillPostgresAsync() : new BlogData(_app.Services).FillAsync(Math.Max(ArticleCount, start.Concurrency), concurrency: 128));
        return new NodeReady(start.Address, "");
    }

    public async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        if (_tokens.Length == 0)
            (_tokens, _slugs) = await new BlogData(_app.Services).ListAsync(ArticleCount);
        return await Callers.MeasureAsync(CallerCount, measure, CallAsync) with { Details = _gauges };
    }

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        _listener.Dispose();
        await _app.StopAsync();
        await _app.DisposeAsync();
        _folder.Dispose();
    }

    private void ListenToMemoryQuota()
    {
        _listener.InstrumentPublished = static (instrument, listener) =>
        {
            if (instrument.Name is "mosaik.quota.used" or "mosaik.quota.limit")
                listener.EnableMeasurementEvents(instrument);
        };
        _listener.SetMeasurementEventCallback<long>((instrument, value, tags, _) =>
        {
            if (Array.Exists(tags.ToArray(), static tag => tag is ("resource", "memory")))
                _gauges[instrument.Name] = value;
        });
        _listener.Start();
    }

    private async Task FillPostgresAsync()
    {
        await using var scope = _app.Services.CreateAsyncScope();
        var database = scope.ServiceProvider.GetRequiredService<BlogContext>().Database;
        await database.EnsureDeletedAsync();
        await database.EnsureCreatedAsync();
        await new BlogData(_app.Services).FillAsync(ArticleCount, CallerCount);
        await database.ExecuteSqlAsync($"vacuum analyze");
    }

    private async Task CallAsync()
    {
        var (slug, user) = (_slugs[Random.Shared.Next(_slugs.Length)], Random.Shared.Next(BlogData.UserCount));
        using var request = Random.Shared.Next(100) switch
        {
            < 30 => Get($"articles/{slug}"),
            < 45 => Get($"articles/{slug}/comments"),
            < 55 => Get($"profiles/user{user}"),
            < 65 => Get("articles"),
            < 75 => Get("articles/feed"),
            < 85 => Get($"articles?tag=tag{Random.Shared.Next(BlogData.TagCount)}"),
            < 90 => Get($"articles?author=user{user}"),
            < 95 => Post($"articles/{slug}/favorite", new { }),
            < 98 => Post($"articles/{slug}/comments", new { comment = new { body = "Thank you for this article." } }),
            _ => Post("articles", new { article = BlogData.CreateDraft(Guid.NewGuid().ToString()) }),
        };
        request.Headers.Authorization = new("Token", _tokens[Random.Shared.Next(_tokens.Length)]);
        using var response = await _client.SendAsync(request);
        if (response.StatusCode is not (HttpStatusCode.OK or HttpStatusCode.Created))
            throw new InvalidDataException($"{request.Method} {request.RequestUri} failed with {response.StatusCode}.");

        static HttpRequestMessage Get(string path) => new(HttpMethod.Get, path);

        static HttpRequestMessage Post<T>(string path, T body) => new(HttpMethod.Post, path) { Content = JsonContent.Create(body) };
    }
}
