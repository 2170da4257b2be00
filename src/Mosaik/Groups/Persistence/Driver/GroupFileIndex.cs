using Mosaik.FileSystem;
using Mosaik.Groups.Persistence.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Groups.Persistence.Driver;

/// <summary>
/// Caches the metadata file (named <c>group</c>) of each group in a data directory, so that opening n groups does not read every file n
/// times. The class is thread-safe, and its calls block.
/// </summary>
internal sealed class GroupFileIndex(IDisk groupsDirectory)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<string, GroupFile> _cache = new(StringComparer.Ordinal);

    /// <summary>Returns the groups whose metadata matches a filter, ordered by id.</summary>
    /// <param name="isMatch">The filter. It may see outdated cached metadata, so it must test only properties that never change.</param>
    public List<(GroupId Id, GroupFile File)> Find(Func<GroupFile, bool> isMatch)
    {
        List<(GroupId, GroupFile)> matches = [];
        lock (_lock)
        {
            foreach (var name in groupsDirectory.ListDirectories())
            {
                if (name.Length != 2 * UniqueId.Length || !name.All(char.IsAsciiHexDigitLower) || (_cache.TryGetValue(name, out var cachedFile) && !isMatch(cachedFile)))
                    continue;
                if (Read(name) is { } currentFile && isMatch(_cache[name] = currentFile))
                    matches.Add((GroupId.From(name), currentFile));
            }
        }

        return matches;
    }

    private GroupFile? Read(string name)
    {
        try
        {
            return GroupFile.Read(groupsDirectory.OpenDirectory(name));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null; // the error is reported when the group that owns this directory is opened
        }
    }
}
