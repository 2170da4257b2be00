extern alias RealWorld;

using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Identity;
using Microsoft.AspNetCore.Mvc.Testing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Mosaik.Testing;
using RealWorld::RealWorld;

namespace Mosaik.Hosting.Tests;

/// <summary>The RealWorld sample on three replicas. The test writes through the first replica, and reads through the last, which lags.</summary>
public sealed class RealWorldSampleTests : IAsyncDisposable
{
    private readonly WebApplicationFactory<Blog> _service = new();
    private readonly TestCluster _cluster = new(replicas: 3, TimeSpan.FromMilliseconds(10));
    private readonly List<HttpClient> _clients = [];
    private readonly MailLog _mails = new();

    public ValueTask DisposeAsync() => _service.DisposeAsync();

    [Fact, Slow]
    public async Task Related_rows_stay_consistent_across_replicas()
    {
        while (_clients.Count < 3)
            _clients.Add(_service.WithWebHostBuilder(Configure).CreateClient());
        await _cluster.WaitUntilIdleAsync();

        var (ann, bob) = (await SignUpAsync("ann"), await SignUpAsync("bob"));
        await CheckUsersAsync(bob);
        var first = await PublishAsync(ann, "a", "raft", "quic", "raft");
        var second = await PublishAsync(bob, "b", "raft");
        await PublishAsync(ann, "c", "rafting");
        await SendAsync(200, "POST profiles/ann/follow", bob);
        foreach (var (article, fan) in new[] { (first, bob), (first, bob), (first, ann), (second, bob) })
            await SendAsync(200, $"POST {article}/favorite", fan);
        Assert.Equal(2, (int?)(await SendAsync(200, $"GET {first}"))?["article"]?["favoritesCount"]);
        await CheckListsAsync(
            bob, ("", "cba of 3"), ("?offset=1&limit=1", "b of 3"), ("?tag=raft", "ba of 2"), ("?author=ann", "ca of 2"), ("?author=nobody", " of 0"),
            ("?favorited=bob", "ba of 2"), ("?author=ann&tag=raft", "a of 1"), ("?favorited=bob&author=bob", "b of 1"), ("?favorited=bob&tag=quic", "a of 1"),
            ("/feed", "ca of 2"), ("/feed?offset=1&limit=1", "a of 2"), ($"/feed?offset={int.MaxValue}", " of 2"));
        Assert.Equal("raft", (string?)(await SendAsync(200, "GET tags"))?["tags"]?[0]);
        await SendAsync(422, $"GET articles?tag={new string('x', 5000)}");

        var comment = new { comment = new { body = "Nice." } };
        var id = (long?)(await SendAsync(200, $"POST {first}/comments", bob, comment))?["comment"]?["id"];
        await SendAsync(403, $"DELETE {first}/comments/{id}", ann);
        await SendAsync(403, $"DELETE {first}", bob);
        await SendAsync(204, $"DELETE {first}", ann);
        await SendAsync(404, $"POST {first}/comments", bob, comment);
        await SendAsync(200, $"PUT {second}", bob, new { article = new { title = "d" } });
        await SendAsync(404, $"GET {second}");
        await CheckListsAsync(bob, ("?tag=raft", "d of 1"), ("?favorited=bob", "d of 1"), ("/feed", "c of 1"));
        Assert.Equal(2, (await SendAsync(200, "GET tags"))?["tags"]?.AsArray().Count);

        await _cluster.WaitUntilIdleAsync();
        Assert.Empty(_service.Factories[0].Services.GetRequiredService<Blog>().Comments);
        Assert.Contains("New comment on a-", Assert.Single(_mails.Lines.Distinct()), StringComparison.Ordinal);
    }

    private void Configure(IWebHostBuilder web) => web
        .UseContentRoot(AppContext.BaseDirectory)
        .ConfigureLogging(static logging => logging.ClearProviders())
        .ConfigureServices(services => _cluster.AddReplica(
            services.AddSingleton<ILogger<Mailer>>(_mails).Configure<PasswordHasherOptions>(static options => options.IterationCount = 1)));

    private async Task CheckUsersAsync(string? bob)
    {
        var race = await Task.WhenAll(_clients.Select(static (client, i) =>
            client.PostAsJsonAsync("api/users", new { user = new { username = $"cy{i}", email = "cy@example.com", password = "secret" } })));
        Assert.Equal([201, 422, 422], race.Select(static response => (int)response.StatusCode).Order());
        await SendAsync(422, "PUT user", bob, new { user = new { email = "ANN@example.com" } });
        await SendAsync(422, "PUT user", bob, new { user = new { username = "ann" } });
        await SendAsync(422, "POST users", body: new { });
        await SendAsync(200, "POST users/login", body: new { user = new { email = "Bob@example.com", password = "secret" } });
        await SendAsync(401, "POST users/login", body: new { user = new { email = "bob@example.com", password = "wrong" } });
        foreach (var token in new[] { null, "not a token", "AAAA", bob?[..^8] })
            await SendAsync(401, "GET user", token);
    }

    private async Task CheckListsAsync(string? token, params (string Query, string Titles)[] lists)
    {
        foreach (var list in lists)
        {
            var page = await SendAsync(200, $"GET articles{list.Query}", token);
            var titles = string.Concat(Assert.IsType<JsonArray>(page?["articles"]).Select(static article => (string?)article?["title"]));
            Assert.Equal(list, (list.Query, $"{titles} of {page?["articlesCount"]}"));
        }
    }

    private async Task<string?> SignUpAsync(string username) =>
        (string?)(await SendAsync(201, "POST users", body: new { user = new { username, email = $"{username}@example.com", password = "secret" } }))?["user"]?["token"];

    private async Task<string> PublishAsync(string? token, string title, params string[] tagList)
    {
        var created = await SendAsync(201, "POST articles", token, new { article = new { title, description = "About it", body = "Text", tagList } });
        return $"articles/{created?["article"]?["slug"]}";
    }

    private async Task<JsonNode?> SendAsync(int status, string call, string? token = null, object? body = null)
    {
        var words = call.Split(' ');
        using var request = new HttpRequestMessage(new(words[0]), $"api/{words[1]}") { Content = body is null ? null : JsonContent.Create(body) };
        request.Headers.Authorization = token is null ? null : new("Token", token);
        using var response = await _clients[words[0] == "GET" ? 2 : 0].SendAsync(request);
        var text = await response.Content.ReadAsStringAsync();
        Assert.True((int)response.StatusCode == status, $"{call}: {response.StatusCode} {text}");
        return text.Length == 0 ? null : JsonNode.Parse(text);
    }

    private sealed class MailLog : ILogger<Mailer>
    {
        public System.Collections.Concurrent.ConcurrentQueue<string> Lines { get; } = new();

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
            Lines.Enqueue(formatter(state, exception));
    }
}
