using Mosaik.FileSystem;
using Mosaik.Groups.Persistence.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Groups.Persistence.Driver;

/// <summary>
/// Caches the metadata file (named <c>group</c>) of each group in a data directory, so that opening n groups does not read every file n
/// times. The class is thread-safe, and its calls block.
/// </summary>
internal sealed class FolderIndex(IDisk groups)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<string, GroupFile> _cache = new(StringComparer.Ordinal);

    /// <summary>Returns the groups whose metadata matches a filter, ordered by id.</summary>
    /// <param name="isMatch">The filter. It may see outdated cached metadata, so it must test only properties that never change.</param>
    public List<(GroupId Id, GroupFile File)> Find(Func<GroupFile, bool> isMatch)
    {
        List<(GroupId, GroupFile)> found = [];
        lock (_lock)
        {
            foreach (var name in groups.ListFolders())
            {
                if (name.Length != 2 * UniqueId.Length || !name.All(char.IsAsciiHexDigitLower) || (_cache.TryGetValue(name, out var file) && !isMatch(file)))
                    continue;
                if (Read(name) is { } current && isMatch(_cache[name] = current))
                    found.Add((GroupId.From(name), current));
            }
        }

        return found;
    }

    private GroupFile? Read(string name)
    {
        try
        {
            return GroupFile.Read(groups.Open(name));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null; // the error is reported when the group that owns this directory is opened
        }
    }
}
