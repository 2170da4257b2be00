using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Mosaik.Hosting.Tests;

/// <summary>A base class for tests whose hosts share a content root and have no settings unless the test passes them.</summary>
public abstract class ClusterHosts : IDisposable
{
    private protected DirectoryInfo Root { get; } = Directory.CreateTempSubdirectory();

    private protected CapturedLog Log { get; } = new();

    public void Dispose()
    {
        GC.SuppressFinalize(this);
        Log.Dispose();
        Root.Delete(recursive: true);
    }

    private protected static T Get<T>(IHost host)
        where T : notnull => host.Services.GetRequiredService<T>();

    private protected static MosaikBuilder AddShop(IHostApplicationBuilder builder) => builder.AddMosaikCluster("shop", Hosts.FastShutdown);

    /// <summary>Starts a host; the settings are <c>key=value</c> below the section <c>Mosaik</c>.</summary>
    private protected async Task<IHost> StartAsync(string environment, Action<IHostApplicationBuilder> add, params string[] settings)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new() { EnvironmentName = environment, ContentRootPath = Root.FullName });
        builder.Configuration.AddCommandLine([.. settings.Select(static setting => "Mosaik:" + setting)]);
        builder.Logging.AddProvider(Log).AddFilter("Microsoft", LogLevel.Warning);
        add(builder);
        var host = builder.Build();
        try
        {
            await host.StartAsync();
            return host;
        }
        catch
        {
            host.Dispose();
            throw;
        }
    }
}
