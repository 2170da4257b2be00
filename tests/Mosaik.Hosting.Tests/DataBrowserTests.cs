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
    [InlineData("/data?from=2147483647", HttpStatusCode.OK)]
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
            Enumerable.Range(0, ItemTable.MaxScannedItems + 10).Select(static i => KeyValuePair.Create(i, new Person($"Name{i}.", i))), TestContext.Current.CancellationToken);
        var (top, last) = (people.First().Value, people.Last().Value.Name);

        var first = await GetAsync(app, "");
        var searched = await GetAsync(app, $"search={last.ToUpperInvariant()}");

        Assert.Equal(ItemTable.PageRows, first.Split("<tr><td>").Length - 1);
        Assert.Contains($$"""{"Name":"{{top.Name}}","Points":{{top.Points}}}""", WebUtility.HtmlDecode(first), StringComparison.Ordinal);
        Assert.Contains("from=50\">Next", first, StringComparison.Ordinal);
        Assert.Contains("<tr><td>50</td>", await GetAsync(app, "from=50"), StringComparison.Ordinal);
        Assert.Contains("from=20000\">Continue the search", searched, StringComparison.Ordinal);
        Assert.DoesNotContain(last, searched, StringComparison.Ordinal);
        Assert.Contains(last, await GetAsync(app, $"search={last.ToUpperInvariant()}&from=20000"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Keys_values_and_the_search_term_are_html_escaped()
    {
        const string Markup = "\"><b>x</b>";
        await using var app = await StartAsync();
        await app.Services.GetRequiredService<Map<string, Person>>().SetAsync(Markup, new Person(Markup + new string('y', 5000), 1), TestContext.Current.CancellationToken);

        var page = await GetAsync(app, $"collection=json&search={Uri.EscapeDataString(Markup)}");

        Assert.DoesNotContain("<b>", page, StringComparison.Ordinal);
        Assert.Equal(3, page.Split("&lt;b&gt;x").Length - 1);
        Assert.Contains("yyy…</td>", page, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_policy_allows_the_style_of_the_page_and_no_script()
    {
        await using var app = await StartAsync();
        using var client = app.GetTestClient();
        using var response = await client.GetAsync(new Uri("/data?collection=misspelled", UriKind.Relative), TestContext.Current.CancellationToken);

        var style = (await response.Content.ReadAsStringAsync(TestContext.Current.CancellationToken)).Split("<style>")[1].Split("</style>")[0];
        var hash = Convert.ToBase64String(SHA256.HashData(Encoding.UTF8.GetBytes(style)));
        Assert.Equal(
            $"default-src 'none'; img-src data:; base-uri 'none'; frame-ancestors 'none'; form-action 'self'; style-src 'sha256-{hash}'",
            response.Headers.GetValues("Content-Security-Policy").Single());
    }

    [Fact]
    public async Task A_priority_queue_has_three_columns()
    {
        await using var app = await StartAsync();
        await app.Services.GetRequiredService<PriorityQueue<int, string, bool>>().SetAsync(-7, "job", true, TestContext.Current.CancellationToken);

        var page = WebUtility.HtmlDecode(await GetAsync(app, "collection=queue"));

        Assert.Contains("<th>priority</th><th>key</th><th>value</th></tr><tr><td>0</td><td>-7</td><td>\"job\"</td><td>true</td>", page, StringComparison.Ordinal);
    }

    private static async Task<string> GetAsync(WebApplication app, string query)
    {
        using var client = app.GetTestClient();
        return await client.GetStringAsync(new Uri($"/data?{query}", UriKind.Relative), TestContext.Current.CancellationToken);
    }

    private static async Task<WebApplication> StartAsync()
    {
        var builder = WebApplication.CreateSlimBuilder(new WebApplicationOptions { EnvironmentName = "Development" });
        builder.WebHost.UseTestServer();
        builder.Logging.ClearProviders();
        builder.Configuration.AddInMemoryCollection([new("Mosaik:Listen", "127.0.0.1:0"), new("Mosaik:Replicas", "1")]);
        builder.Services.AddMosaik("browser", Hosts.FastShutdown).AddMap<int, Person>("people", WithLongTimeout).AddMap<int, int>("hidden").AddPriorityQueue<int, string, bool>("queue", WithLongTimeout)
            .AddMap<string, Person>("json", static options => WithLongTimeout(options) with { Format = DatumFormat.Json() });
        builder.Services.AddAuthorization().AddAuthentication().AddBearerToken();
        var app = builder.Build();
        string[] names = ["people", "json", "queue", "misspelled"];
        app.MapMosaikData("/data", names).RequireAuthorization(static policy => policy.RequireAssertion(static _ => true));
        app.MapMosaikData("/denied", names).RequireAuthorization();
        app.MapMosaikData("/anonymous", names).RequireAuthorization().AllowAnonymous();
        app.MapMosaikData("/bare", names);
        await app.StartAsync();
        return app;

        static CollectionOptions WithLongTimeout(CollectionOptions options) => options with { WriteTimeout = BusyMachine.Timeout };
    }

    public sealed record Person(string Name, int Points);
}
