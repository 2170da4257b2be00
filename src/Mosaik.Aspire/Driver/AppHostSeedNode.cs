using System.Net;
using Aspire.Hosting.ApplicationModel;
using Mosaik.Networking;

namespace Mosaik.Aspire.Driver;

/// <summary>
/// A seed node that runs inside the AppHost. Its only purpose is to let replicas discover each other, because locally run replicas have no
/// fixed ports or DNS name. Thread-safe.
/// </summary>
internal sealed class AppHostSeedNode(string network, ParameterResource key) : IAsyncDisposable
{
    private readonly Lock _lock = new();
    private readonly CancellationTokenSource _stopping = new();
    private Task<Network>? _startTask;

    /// <summary>
    /// Returns the node's address. The first call waits for the network key parameter to have a value, and then starts the node.
    /// </summary>
    public async Task<string> GetAddressAsync(CancellationToken cancellationToken)
    {
        Task<Network> startTask;
        lock (_lock)
            startTask = _startTask ??= StartAsync();
        return (await startTask.WaitAsync(cancellationToken).ConfigureAwait(false)).Local.Address.ToString();
    }

    public async ValueTask DisposeAsync()
    {
        _stopping.Cancel();
        Task<Network>? startTask;
        lock (_lock)
            startTask = _startTask;
        if (startTask is null)
            return;
        await ((Task)startTask).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // the callers of GetAddressAsync observe a failure
        if (startTask.IsCompletedSuccessfully)
            await (await startTask.ConfigureAwait(false)).DisposeAsync().ConfigureAwait(false);
    }

    private async Task<Network> StartAsync()
    {
        var options = new NetworkOptions
        {
            Name = "AppHost",
            BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)],
            Key = await key.GetValueAsync(_stopping.Token).ConfigureAwait(false)
                ?? throw new MosaikConfigurationException($"The parameter \"{key.Name}\"", "has no value"),
        };
        return await Network.StartAsync(network, options, _stopping.Token).ConfigureAwait(false);
    }
}
