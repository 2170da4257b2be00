using System.Net;
using System.Security.Cryptography;
using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.TestHost;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Mosaik.Collections;
using Mosaik.Collections.Driver;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Tests;

/// <summary>The data browser in an application.</summary>
public sealed class DataBrowserTests
{
    [Theory]
    [InlineData("/data", HttpStatusCode.OK)]
    [InlineData("/bare", HttpStatusCode.Forbidden)]
    [InlineData("/anonymous", HttpStatusCode.Forbidden)]
    [InlineData("/denied", HttpStatusCode.Unauthorized)]
    [InlineData("/data?collection=hidden", HttpStatusCode.NotFound)]
    [InlineData("/data?collection=misspelled", HttpStatusCode.NotFound)]
    [InlineData("/data?from=-1", HttpStatusCode.BadRequest)]
    [InlineData("/data?view=items&collection=people&from=2147483647", HttpStatusCode.OK)]
    public async Task It_needs_authorization_and_shows_only_named_collections(string path, HttpStatusCode expected)
    {
        await using var app = await StartAsync();
        using var client = app.GetTestClient();

        using var response = await client.GetAsync(new Uri(path, UriKind.Relative), TestContext.Current.CancellationToken);

        Assert.Equal(expected, response.StatusCode);
    }

    [Fact]
    public async Task It_pages_and_searches_with_a_bound()
    {
        await using var app = await StartAsync();
        var people = app.Services.GetRequiredService<Map<int, Person>>();
        await people.SetManyAsync(
            Enumerable.Range(0, ItemRenderer.MaxScannedItems + 10).Select(static i => KeyValuePair.Create(i, new Person($"Name{i}.", i))), TestContext.Current.CancellationToken);
        var (top, last) = (people.First().Value, people.Last().Value.Name);

        var first = await GetAsync(app, "");
        var searched = await GetAsync(app, $"search={last.ToUpperInvariant()}");

        Assert.Equal(ItemRenderer.RowsPerPage, first.Rows.Length);
        Assert.Equal($$"""{"Name":"{{top.Name}}","Points":{{top.Points}}}""", first.Rows[0].Cells[1]);
        Assert.Equal(50, first.Next);
        Assert.Equal(50, (await GetAsync(app, "from=50")).Rows[0].Position);
        Assert.Equal(20_000, searched.Next);
        Assert.Empty(searched.Rows);
        Assert.Contains(last, Assert.Single((await GetAsync(app, $"search={last.ToUpperInvariant()}&from=20000")).Rows).Cells[1], StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_long_value_is_shortened_but_searched_completely()
    {
        await using var app = await StartAsync();
        var person = new Person(new string('y', ItemRenderer.MaxCellLength) + "end", 1);
        await app.Services.GetRequiredService<Map<string, Person>>().SetAsync("key", person, TestContext.Current.CancellationToken);

        Assert.EndsWith("yyy…", Assert.Single((await GetAsync(app, "search=end", "json")).Rows).Cells[1], StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_policy_allows_only_the_style_and_the_script_of_the_page()
    {
        await using var app = await StartAsync();
        using var client = app.GetTestClient();
        using var response = await client.GetAsync(new Uri("/data", UriKind.Relative), TestContext.Current.CancellationToken);

        var page = await response.Content.ReadAsStringAsync(TestContext.Current.CancellationToken);
        Assert.Equal(
            $"default-src 'none'; img-src data:; base-uri 'none'; frame-ancestors 'none'; connect-src 'self'; form-action 'none'; script-src {Hash("script")}; style-src {Hash("style")}",
            response.Headers.GetValues("Content-Security-Policy").Single());

        string Hash(string tag) => $"'sha256-{Convert.ToBase64String(SHA256.HashData(Encoding.UTF8.GetBytes(page.Split($"<{tag}>")[1].Split($"</{tag}>")[0])))}'";
    }

    [Fact]
    public async Task A_priority_queue_has_three_columns()
    {
        await using var app = await StartAsync();
        await app.Services.GetRequiredService<PriorityQueue<int, string, bool>>().SetAsync(-7, "job", true, TestContext.Current.CancellationToken);

        var page = await GetAsync(app, "", "queue");

        Assert.Equal(["priority", "key", "value"], page.Columns);
        Assert.Equal(["-7", "\"job\"", "true"], Assert.Single(page.Rows).Cells);
    }

    [Fact]
    public async Task A_database_shows_only_the_exposed_tables()
    {
        await using var app = await StartAsync();
        var collections = app.Services.GetRequiredService<Network>().Collections;
        var options = new CollectionOptions { WriteTimeout = BusyMachine.Timeout };
        await using var whole = collections.Database("whole", static schema => new Club(schema), options);
        await using var part = collections.Database("part", static schema => new Club(schema), options);
        await using var neighbor = collections.Table<int, int>("whole/standalone");
        await part.People.SetAsync(7, new Person("Ann", 1), cancellationToken: TestContext.Current.CancellationToken);
        using var client = app.GetTestClient();

        var names = await client.GetStringAsync(new Uri("/data?view=collections", UriKind.Relative), TestContext.Current.CancellationToken);

        Assert.Equal(["part/people", "whole/fees", "whole/people"], names.Split('"').Where(static name => name is "whole" || name.Contains('/')).Order(StringComparer.Ordinal), StringComparer.Ordinal);
        Assert.Equal(["7", """{"Name":"Ann","Points":1}"""], Assert.Single((await GetAsync(app, "key=7", "part/people")).Rows).Cells);
        foreach (var hidden in (string[])["part/fees", "whole/standalone", "whole"])
            Assert.Equal(HttpStatusCode.NotFound, (await Assert.ThrowsAsync<HttpRequestException>(() => GetAsync(app, "", hidden))).StatusCode);
    }

    [Fact]
    public async Task A_table_is_browsed_through_an_index()
    {
        await using var app = await StartAsync();
        await using var club = app.Services.GetRequiredService<Network>().Collections.Database(
            "whole", static schema => new IndexedClub(schema), new CollectionOptions { WriteTimeout = BusyMachine.Timeout });
        await club.When.Online();
        foreach (var (key, points) in (ValueTuple<int, int>[])[(1, 77), (2, 7), (3, 770), (4, 77)])
            await club.People.SetAsync(key, new Person("Ann", points), cancellationToken: TestContext.Current.CancellationToken);

        Assert.Equal(("2 1 4 3", "1 4", "4"), (await GetKeysAsync("index=Points"), await GetKeysAsync("index=Points&key=77"), await GetKeysAsync("index=Points&key=77&from=1")));
        foreach (var query in (string[])["index=Name", "index=Points&key=x"])
            Assert.Equal(HttpStatusCode.BadRequest, (await Assert.ThrowsAsync<HttpRequestException>(() => GetKeysAsync(query))).StatusCode);

        async Task<string> GetKeysAsync(string query) => string.Join(' ', (await GetAsync(app, query, "whole/people")).Rows.Select(static row => row.Cells[0]));
    }

    [Theory]
    [InlineData("/data", "part/people", HttpStatusCode.OK)]
    [InlineData("/data", "part/fees", HttpStatusCode.NotFound)]
    [InlineData("/data", "people", HttpStatusCode.BadRequest)]
    [InlineData("/anonymous", "part/people", HttpStatusCode.Forbidden)]
    public async Task Contended_keys_need_the_same_access_as_rows(string path, string collection, HttpStatusCode expected)
    {
        await using var app = await StartAsync();
        await using var club = app.Services.GetRequiredService<Network>().Collections.Database(
            "part", static schema => new Club(schema), new CollectionOptions { WriteTimeout = BusyMachine.Timeout });
        for (var points = 0; points < 3; points++)
            await club.People.SetAsync(4711, new Person("Ann", points), cancellationToken: TestContext.Current.CancellationToken);
        using var client = app.GetTestClient();

        using var response = await client.GetAsync(new Uri($"{path}?view=activity&collection={collection}", UriKind.Relative), TestContext.Current.CancellationToken);

        var text = await response.Content.ReadAsStringAsync(TestContext.Current.CancellationToken);
        Assert.Equal((expected, expected == HttpStatusCode.OK), (response.StatusCode, text.Contains("\"4711\"", StringComparison.Ordinal)));
    }

    private static async Task<Page> GetAsync(WebApplication app, string query, string collection = "people")
    {
        using var client = app.GetTestClient();
        return Assert.IsType<Page>(await client.GetFromJsonAsync<Page>($"/data?view=items&collection={collection}&{query}", TestContext.Current.CancellationToken));
    }

    private static async Task<WebApplication> StartAsync()
    {
        var builder = WebApplication.CreateSlimBuilder(new WebApplicationOptions { EnvironmentName = "Development" });
        builder.WebHost.UseTestServer();
        builder.Logging.ClearProviders();
        builder.Configuration.AddInMemoryCollection([new("Mosaik:Listen", "127.0.0.1:0"), new("Mosaik:Replicas", "1")]);
        builder.Services.AddProtocolNode("browser", Hosts.FastShutdown).AddMap<int, Person>("people", WithLongTimeout).AddMap<int, int>("hidden").AddPriorityQueue<int, string, bool>("queue", WithLongTimeout)
            .AddMap<string, Person>("json", static options => WithLongTimeout(options) with { Format = DatumFormat.Json() });
        builder.Services.AddAuthorization().AddAuthentication().AddBearerToken();
        var app = builder.Build();
        string[] names = ["people", "json", "queue", "misspelled", "whole", "part/people"];
        app.MapMosaikData("/data", names).RequireAuthorization(static policy => policy.RequireAssertion(static _ => true));
        app.MapMosaikData("/denied", names).RequireAuthorization();
        app.MapMosaikData("/anonymous", names).RequireAuthorization().AllowAnonymous();
        app.MapMosaikData("/bare", names);
        await app.StartAsync();
        return app;

        static CollectionOptions WithLongTimeout(CollectionOptions options) => options with { WriteTimeout = BusyMachine.Timeout };
    }

    public sealed record Person(string Name, int Points);

    public sealed record Page(string[] Columns, Row[] Rows, int? Next);

    public sealed record Row(int Position, string[] Cells);

    private sealed class IndexedClub : Club
    {
        public IndexedClub(DatabaseSchema schema)
            : base(schema) => schema.Index(People, static person => person.Points);
    }

    private class Club(DatabaseSchema schema) : Database(schema)
    {
        public Table<int, Person> People { get; } = schema.Table<int, Person>("people");

        public Table<int, int> Fees { get; } = schema.Table<int, int>("fees");
    }
}
