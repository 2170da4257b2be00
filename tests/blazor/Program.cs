using Mosaik;
using Mosaik.Collections;

var builder = WebApplication.CreateBuilder(args);
var routing = builder.Configuration["Routing"];
builder.AddMosaikCluster("shop").AddTable<string, int>("stock");
if (routing == "hub")
{
    builder.Services.AddRazorPages(options => options.RootDirectory = "/");
    builder.Services.AddServerSideBlazor();
}
else
{
    builder.Services.AddRazorComponents().AddInteractiveServerComponents();
}

var app = builder.Build();
app.UseAntiforgery();
app.MapStaticAssets();
if (routing == "hub")
{
    app.MapBlazorHub();
    app.MapFallbackToPage("/Host");
}
else
{
    app.MapRazorComponents<Pages.App>().AddInteractiveServerRenderMode();
}

app.MapPost("/stock", async (int count, Table<string, int> stock) => { await stock.SetAsync("apple", count); });
await app.StartAsync();
var node = app.Services.GetRequiredService<Network>().Local;
Console.WriteLine($"{app.Urls.Single()} {node.Id}@{node.Address.EndPoints.First()}");
await app.WaitForShutdownAsync();
