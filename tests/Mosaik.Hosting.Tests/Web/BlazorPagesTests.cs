using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Components.Endpoints;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Mosaik.AspNetCore.Reads;

namespace Mosaik.Hosting.Tests.Web;

/// <summary>A circuit's URL selects the same page as routing does. <c>eng/scenarios/blazor</c> tests the circuits in a browser.</summary>
public sealed class BlazorPagesTests
{
    [Fact]
    public async Task The_most_specific_route_decides_whether_reads_may_be_stale()
    {
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore();
        builder.Services.AddRouting().AddProtocolNode("shop");
        await using var app = builder.Build();
        var group = app.MapGroup("").WithMetadata(new ComponentTypeMetadata(typeof(object)));
        group.MapGet("/", static () => "").AllowStaleReads();
        group.MapGet("/items/{name}", static (string name) => name).AllowStaleReads();
        group.MapGet("/items/{id:int}", static (int id) => id);
        group.MapGet("/items/on sale", static () => "");
        group.MapGet("/stock", static () => "").RequireHost("shop.example").AllowStaleReads();
        group.MapGet("/stock", static () => "").RequireHost("admin.example");
        app.UseRouting().UseEndpoints(static _ => { }); // publishes the endpoints without starting the server

        var pages = app.Services.GetRequiredService<BlazorPages>();
        foreach (var (url, allowsStaleReads) in ((string, bool?)[])
            [("", true), ("?a=b", true), ("Items/apple/", true), ("items/7#top", false), ("items/on%20sale", false), ("stock", false), ("other", null)])
        {
            Assert.Equal((url, allowsStaleReads), (url, pages.Find(url)?.AllowsStaleReads));
        }
    }

    [Fact]
    public async Task A_catch_all_page_without_an_endpoint_does_not_exempt_the_pages_of_a_library()
    {
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore();
        builder.Services.AddRouting().AddProtocolNode("shop");
        await using var app = builder.Build();

        var pages = app.Services.GetRequiredService<BlazorPages>();

        Assert.True(pages.Find("news")?.AllowsStaleReads);
        Assert.False(pages.Find("orders")?.AllowsStaleReads);
    }
}
