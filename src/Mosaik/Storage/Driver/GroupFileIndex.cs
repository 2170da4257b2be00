using Mosaik.FileSystem;
using Mosaik.Primitives;
using Mosaik.Storage.Protocol;

namespace Mosaik.Storage.Driver;

/// <summary>
/// Caches the metadata file (named <c>group</c>) of each group in a data directory, so that opening n groups does not read every file n
/// times. The class is thread-safe, and its calls block.
/// </summary>
internal sealed class GroupFileIndex(IDisk groupsDirectory)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<string, GroupFile> _cache = new(StringComparer.Ordinal);
    private (long Number, string[] Names) _listing = (0, []);
    private long _startedListings;

    /// <summary>The number of directory listings that have started.</summary>
    public long ListingCount => Volatile.Read(ref _startedListings);

    /// <summary>Returns the groups whose metadata matches a filter, ordered by id.</summary>
    /// <param name="isMatch">The filter. It may see outdated cached metadata, so it must test only properties that never change.</param>
    /// <param name="earlierListings">
    /// Lets queued searches share one directory listing. Pass the <see cref="ListingCount"/> from when the search was queued; any listing
    /// that started after that is reused. By default, the directory is listed again.
    /// </param>
    /// <param name="maxCount">The number of matches after which the search stops.</param>
    public List<(GroupId Id, GroupFile File)> Find(Func<GroupFile, bool> isMatch, long earlierListings = long.MaxValue, int maxCount = int.MaxValue)
    {
        List<(GroupId, GroupFile)> matches = [];
        lock (_lock)
        {
            if (_listing.Number <= earlierListings)
                _listing = (Interlocked.Increment(ref _startedListings), [.. groupsDirectory.ListDirectories().Where(IsGroupId)]);
            foreach (var name in _listing.Names.TakeWhile(_ => matches.Count < maxCount))
            {
                if (_cache.TryGetValue(name, out var cachedFile) && !isMatch(cachedFile))
                    continue;
                if (Read(name) is not { } currentFile) // a cached match is read again, so that the result is current
                    continue;
                _cache[name] = currentFile;
                if (isMatch(currentFile))
                    matches.Add((GroupId.From(name), currentFile));
            }
        }

        return matches;
    }

    private static bool IsGroupId(string name) => name.Length == 2 * UniqueId.Length && name.All(char.IsAsciiHexDigitLower);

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
