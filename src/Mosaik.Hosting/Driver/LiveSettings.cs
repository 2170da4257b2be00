using Microsoft.Extensions.Configuration;
using Mosaik.Collections;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Driver;

/// <summary>
/// A configuration source backed by a replicated map. The source is added before the node exists; <see cref="LiveSettingsService"/>
/// connects it to the map when the host starts.
/// </summary>
internal sealed class LiveSettings(string name, Func<CollectionOptions, CollectionOptions>? configure) : ConfigurationProvider, IConfigurationSource
{
    private readonly Lock _lock = new();
    private Map<string, string>? _map;
    private IDictionary<string, string?> _appliedSettings = new Dictionary<string, string?>(StringComparer.Ordinal);
    private bool _hasCaughtUp;

    public string Name => name;

    public static IEnumerable<LiveSettings> FindAll(IServiceProvider provider) => FindAll(provider.GetService(typeof(IConfiguration)) as IConfiguration);

    public IConfigurationProvider Build(IConfigurationBuilder builder) => this;

    public Map<string, string> Open(NodeStarter starter)
    {
        var options = MosaikBuilder.ReadCollectionOptions(starter, name, configure);
        var map = starter.Network.Collections.Map<string, string>(name, options with { Format = options.Format ?? DatumFormat.Postcard, AllowsEarlyReads = true });
        lock (_lock)
        {
            _map = map;
            _hasCaughtUp = !options.AffectsReadiness; // if the map does not affect readiness, IsPending must always return false
        }

        return map;
    }

    /// <summary>
    /// Whether the readiness check must wait because the map is not open yet, or has values that have not been applied to the
    /// configuration. After the configuration has matched the online map once, this method always returns false.
    /// </summary>
    public bool IsPending()
    {
        lock (_lock)
        {
            if (_hasCaughtUp)
                return false;
            if (_map is null)
                return true;
            var isOnline = _map.When.Online().IsMet;
            // A map at the default revision has no changes to apply yet.
            var isBehind = _map.Revision != default && IsBehind(_map);
            _hasCaughtUp = isOnline && !isBehind;
            return isBehind;
        }
    }

    /// <summary>Applies the entries of the map, and notifies the listeners if the settings have changed.</summary>
    /// <exception cref="AggregateException">A change listener threw an exception. The entries were applied regardless.</exception>
    public void Apply(IEnumerable<KeyValuePair<string, string>> entries)
    {
        var data = ToSettings(entries);
        if (AreEqual(data, Data))
            return;
        Data = data;
        try
        {
            OnReload();
        }
        finally
        {
            // Mark the settings as applied only now, because cached options keep their old values until the change listeners have run.
            lock (_lock)
                _appliedSettings = data;
        }
    }

    /// <summary>Returns the name that <c>GetDebugView</c> shows.</summary>
    public override string ToString() => $"Mosaik map \"{name}\"";

    private bool IsBehind(Map<string, string> map)
    {
        try
        {
            return !AreEqual(ToSettings(map.Snapshot()), _appliedSettings);
        }
        catch (MosaikException error) when (error is CollectionClosedException or CollectionOfflineException)
        {
            return false; // the map has failed or is suspended; the map's own readiness check reports that
        }
    }

    private static Dictionary<string, string?> ToSettings(IEnumerable<KeyValuePair<string, string>> entries)
    {
        // Configuration keys are case-insensitive. If map keys differ only in case, the same key wins on all servers, because maps are
        // ordered. Keys in the "Mosaik" section, which configures the node itself, are ignored.
        var data = new Dictionary<string, string?>(StringComparer.OrdinalIgnoreCase);
        foreach (var (key, value) in entries)
        {
            if (!key.StartsWith(MosaikBuilder.RootSection + ":", StringComparison.OrdinalIgnoreCase))
                data[key] = value;
        }

        return data;
    }

    private static bool AreEqual(Dictionary<string, string?> left, IDictionary<string, string?> right) => left.Count == right.Count && !left.Except(right).Any();

    private static IEnumerable<LiveSettings> FindAll(IConfiguration? configuration) => ((configuration as IConfigurationRoot)?.Providers ?? [])
        .SelectMany(static p => p switch
        {
            LiveSettings live => [live],
            ChainedConfigurationProvider chained => FindAll(chained.Configuration),
            _ => [],
        }).Distinct();
}
