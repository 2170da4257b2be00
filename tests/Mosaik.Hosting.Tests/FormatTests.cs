using System.Text;
using System.Text.Json;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.SignalR;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Mosaik.Collections;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Tests;

public sealed class FormatTests
{
    [Theory]
    [InlineData(false, """{"Count":3}""", "Format=json")]
    [InlineData(false, """{"Count":3}""", "Collections:stock:Format=Json")]
    [InlineData(false, "\u0006", "Format=Json", "Collections:stock:Format=Postcard")]
    [InlineData(true, """{"count":3}""")]
    [InlineData(true, """{"count":3}""", "Format=Json", "Collections:stock:Format=Json")]
    public async Task The_settings_and_the_program_choose_the_format(bool hasWebOptions, string stored, params string[] settings)
    {
        var host = Hosts.Build(
            services =>
            {
                var mosaik = services.AddMosaik("shop", Hosts.FastShutdown).AddRegister<Stock>("stock");
                if (hasWebOptions)
                    mosaik.UseFormat(DatumFormat.Json(JsonSerializerOptions.Web));
            },
            ["Replicas=1", .. settings]);
        await host.StartAsync();
        var stock = host.Services.GetRequiredService<Register<Stock>>();
        await stock.WriteAsync(new Stock(3));
        Assert.Equal(stored, Encoding.UTF8.GetString(stock.State.Items[0].GetPart(0)));
        await Hosts.StopAsync(host);
    }

    [Theory, InlineData("Format=xml", "must be Json or Postcard"), InlineData("Format=Postcard", "the program calls UseFormat with json")]
    public async Task A_wrong_format_stops_the_start(string setting, string message)
    {
        using var host = Hosts.Build(static s => s.AddMosaik("shop", Hosts.FastShutdown).UseFormat(DatumFormat.Json()), setting);
        var error = await Assert.ThrowsAsync<MosaikConfigurationException>(() => host.StartAsync());
        Assert.Contains(message, error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_format_of_the_host_does_not_reach_the_packages()
    {
        var host = Hosts.Build(
            static services =>
            {
                services.AddLogging().AddMosaik("shop", Hosts.FastShutdown).UseFormat(new Unusable()).AddRateLimits().AddGroup("jobs");
                services.AddSignalR().AddMosaik();
                services.AddHybridCache().AddMosaik();
                services.AddMosaikCache();
                services.AddDataProtection().PersistKeysToMosaik();
            },
            "Replicas=1", "Key=" + Hosts.GroupKey, "Collections:data-protection:IsStored=false");
        await host.StartAsync();
        _ = host.Services.GetRequiredService<IDistributedCache>();
        _ = host.Services.GetRequiredService<HybridCache>();
        _ = host.Services.GetRequiredService<HubLifetimeManager<Hub>>();
        _ = host.Services.GetRequiredService<IDataProtectionProvider>().CreateProtector("test").Protect("text");
        await Hosts.StopAsync(host);
    }

    public sealed record Stock(int Count);

    private sealed class Unusable() : DatumFormat("unusable")
    {
        public override IDatumCodec<T> GetCodec<T>() => throw new NotSupportedException($"The host's format was applied to {typeof(T)}.");
    }
}
