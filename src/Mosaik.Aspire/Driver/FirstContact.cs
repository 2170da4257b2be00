using System.Net;
using Aspire.Hosting.ApplicationModel;
using Mosaik.Networking;

namespace Mosaik.Aspire.Driver;

/// <summary>
/// The node of the AppHost, which replicas meet first: they have neither fixed ports nor a name there. It takes part in nothing else.
/// Thread-safe.
/// </summary>
internal sealed class FirstContact(string network, ParameterResource key) : IAsyncDisposable
{
    private readonly Lock _lock = new();
    private readonly CancellationTokenSource _end = new();
    private Task<Network>? _node;

    /// <summary>Where it is; the first call starts it, as soon as the key has a value.</summary>
    public async Task<string> AddressAsync(CancellationToken cancellationToken)
    {
        Task<Network> node;
        lock (_lock)
            node = _node ??= StartAsync();
        return (await node.WaitAsync(cancellationToken).ConfigureAwait(false)).Local.Address.ToString();
    }

    public async ValueTask DisposeAsync()
    {
        _end.Cancel();
        Task<Network>? node;
        lock (_lock)
            node = _node;
        if (node is null)
            return;
        await ((Task)node).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // who waited for it was told
        if (node.IsCompletedSuccessfully)
            await (await node.ConfigureAwait(false)).DisposeAsync().ConfigureAwait(false);
    }

    private async Task<Network> StartAsync()
    {
        var options = new NetworkOptions
        {
            Name = "AppHost",
            BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)],
            Key = await key.GetValueAsync(_end.Token).ConfigureAwait(false)
                ?? throw new MosaikConfigurationException($"The parameter \"{key.Name}\"", "has no value"),
        };
        return await Network.StartAsync(network, options, _end.Token).ConfigureAwait(false);
    }
}
