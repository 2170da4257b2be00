using Microsoft.Extensions.Configuration;
using Mosaik.Collections;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Driver;

/// <summary>A source of configuration that a map fills. It is added before there is a node; <see cref="LiveSettingsService"/> finds it.</summary>
internal sealed class LiveSettings(string name, Func<CollectionOptions, CollectionOptions>? configure) : ConfigurationProvider, IConfigurationSource
{
    private readonly Lock _lock = new();
    private Map<string, string>? _map;
    private IDictionary<string, string?> _applied = new Dictionary<string, string?>(StringComparer.Ordinal);
    private bool _hasCaughtUp;

    /// <summary>The name of the map.</summary>
    public string Name => name;

    /// <summary>Those of a host.</summary>
    public static IEnumerable<LiveSettings> Of(IServiceProvider provider) => Of(provider.GetService(typeof(IConfiguration)) as IConfiguration);

    public IConfigurationProvider Build(IConfigurationBuilder builder) => this;

    public Map<string, string> Open(NodeStarter starter)
    {
        var options = MosaikBuilder.OptionsOf(starter, name, configure);
        var map = starter.Network.Collections.Map<string, string>(name, options with { Format = options.Format ?? DatumFormat.Postcard });
        lock (_lock)
            (_map, _hasCaughtUp) = (map, !options.AffectsReadiness);
        return map;
    }

    /// <summary>Whether the configuration lags behind the map, and has never caught up with it while the map was online.</summary>
    public bool IsPending()
    {
        lock (_lock)
        {
            if (_map is null || _hasCaughtUp)
                return !_hasCaughtUp;
            var isOnline = _map.When.Online().IsMet;
            var isBehind = _map.Revision != default && IsBehind(_map);
            _hasCaughtUp = isOnline && !isBehind;
            return isBehind;
        }
    }

    /// <summary>Applies the entries of the map, and notifies the listeners if the settings have changed.</summary>
    /// <exception cref="AggregateException">A listener has thrown; the entries are applied.</exception>
    public void Take(IEnumerable<KeyValuePair<string, string>> entries)
    {
        var data = SettingsOf(entries);
        if (AreEqual(data, Data))
            return;
        Data = data;
        try
        {
            OnReload();
        }
        finally
        {
            // Cached options keep their old values until the listeners have run.
            lock (_lock)
                _applied = data;
        }
    }

    /// <summary>As <c>GetDebugView</c> names it.</summary>
    public override string ToString() => $"Mosaik map \"{name}\"";

    private bool IsBehind(Map<string, string> map)
    {
        try
        {
            return !AreEqual(SettingsOf(map.Snapshot()), _applied);
        }
        catch (MosaikException error) when (error is CollectionClosedException or CollectionOfflineException)
        {
            return false; // the map has failed or is suspended, which its own readiness reports
        }
    }

    private static Dictionary<string, string?> SettingsOf(IEnumerable<KeyValuePair<string, string>> entries)
    {
        // Settings know no case. Of keys that differ by it alone the same one wins on all servers, for maps have one order.
        var data = new Dictionary<string, string?>(StringComparer.OrdinalIgnoreCase);
        foreach (var (key, value) in entries)
        {
            if (!key.StartsWith(MosaikBuilder.RootSection + ":", StringComparison.OrdinalIgnoreCase))
                data[key] = value;
        }

        return data;
    }

    private static bool AreEqual(Dictionary<string, string?> one, IDictionary<string, string?> other) => one.Count == other.Count && !one.Except(other).Any();

    private static IEnumerable<LiveSettings> Of(IConfiguration? configuration) => ((configuration as IConfigurationRoot)?.Providers ?? [])
        .SelectMany(static p => p switch
        {
            LiveSettings live => [live],
            ChainedConfigurationProvider chained => Of(chained.Configuration),
            _ => [],
        }).Distinct();
}
