using Mosaik.FileSystem;
using Mosaik.Groups.Persistence.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Groups.Persistence.Driver;

/// <summary>The <c>group</c> files of a data directory, so that opening n groups does not read each file n times. Thread-safe; calls block.</summary>
internal sealed class FolderIndex(IDisk groups)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<string, GroupFile> _known = new(StringComparer.Ordinal);

    /// <summary>The groups whose files match, ordered by id.</summary>
    /// <param name="isMatch">The filter. It is also applied to cached files, so it must read only lines that never change.</param>
    public List<(GroupId Id, GroupFile File)> Find(Func<GroupFile, bool> isMatch)
    {
        List<(GroupId, GroupFile)> found = [];
        lock (_lock)
        {
            foreach (var name in groups.ListFolders())
            {
                if (name.Length != 2 * UniqueId.Length || !name.All(char.IsAsciiHexDigitLower) || (_known.TryGetValue(name, out var file) && !isMatch(file)))
                    continue;
                if (Read(name) is { } current && isMatch(_known[name] = current))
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
            return null; // the directory's own group reports the error when it is opened
        }
    }
}
