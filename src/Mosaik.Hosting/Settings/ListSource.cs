using Microsoft.Extensions.Configuration;

namespace Mosaik.Hosting.Settings;

/// <summary>What one configuration source has set for a list. .NET's own view merges the items of all sources by their index.</summary>
/// <param name="Text">The single value, such as a comma-separated environment variable.</param>
/// <param name="Items">The items of an array or object, in the order of their keys.</param>
internal sealed record ListSource(string? Text, IReadOnlyList<(string Key, string? Text)> Items)
{
    /// <summary>Whether the source has only some items of an array, or blanks an item, as if it edited the list of another source.</summary>
    public bool IsPartial => Items.Where(static (item, index) => item.Key != $"{index}" || string.IsNullOrWhiteSpace(item.Text)).Any();

    /// <summary>Returns the sources that set the key, even to an empty value, in the order in which they were added.</summary>
    public static IEnumerable<ListSource> FindAll(IConfiguration configuration, string key)
    {
        if (configuration is IConfigurationRoot root)
            return root.Providers.SelectMany(provider => FindAll(provider, key));

        // A section does not reveal its sources, so it counts as one.
        var section = configuration.GetSection(key);
        return section.Exists() ? [new(section.Value, [.. section.GetChildren().Select(static item => (item.Key, item.Value))])] : [];
    }

    /// <summary>Whether this source has a value that <paramref name="later"/> does not overwrite under the same key.</summary>
    public bool HasValueBesides(ListSource later) => !string.IsNullOrWhiteSpace(Text)
        || Items.ExceptBy(later.Items.Select(static item => item.Key), static item => item.Key, StringComparer.OrdinalIgnoreCase).Any();

    private static IEnumerable<ListSource> FindAll(IConfigurationProvider provider, string key)
    {
        if (provider is ChainedConfigurationProvider chained)
            return FindAll(chained.Configuration, key);
        List<(string, string?)> items = [.. provider.GetChildKeys([], key).Distinct(StringComparer.OrdinalIgnoreCase)
            .Select(item => (item, provider.TryGet($"{key}:{item}", out var value) ? value : null))];
        return provider.TryGet(key, out var text) || items.Count > 0 ? [new(text, items)] : [];
    }
}
