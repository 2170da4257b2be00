using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Groups.Driver.Ports;
using Mosaik.Storage.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Storage.Driver;

/// <summary>
/// Persists the cluster ids in the data directory. A cluster id is a UUID that distinguishes an existing cluster from a newly created, empty
/// one. The leader of a group with a quorum creates an id if it knows of none. Leaders may do so concurrently, which results in several ids
/// (docs/protocol/definitions.md#cluster-id).
/// </summary>
internal sealed class ClusterFile(GroupsContext context, NodeDataDirectory dataDirectory) : IClusterIdStore
{
    /// <summary>The file name. It is also the key under which a backup records the cluster ids in its <c>group</c> metadata file.</summary>
    public const string Name = "cluster";

    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(30), ShutdownTimeout = TimeSpan.FromSeconds(2);

    private readonly Signal _changeSignal = new(context.Scheduler, context.TimeProvider);
    private readonly Signal _stoppedSignal = new(context.Scheduler, context.TimeProvider);
    private volatile string? _pendingText;
    private volatile bool _isStopping;
    private bool _isStarted;

    /// <summary>Parses whitespace-separated ids. Other words are skipped, because the node can learn a corrupted id from its peers again.</summary>
    public static IEnumerable<Guid> Parse(string? text) =>
        (text ?? "").Split().Select(static word => Guid.TryParseExact(word, "D", out var id) ? id : default(Guid?)).OfType<Guid>();

    /// <summary>
    /// Reads the cluster ids from the data directory and from any backups restored into the directory, and starts the background writer.
    /// The call blocks.
    /// </summary>
    /// <exception cref="StorageException">The directory cannot be read.</exception>
    public List<Guid> Load()
    {
        try
        {
            var storedText = TextFile.ReadText(dataDirectory.Root, Name);
            var restoredGroups = dataDirectory.GroupFiles.Find(static file => file.Cluster is not null);
            _isStarted = true;
            context.Scheduler.Post(() => WriteChangesAsync(storedText));
            return [.. Parse(storedText), .. restoredGroups.SelectMany(static restoredGroup => Parse(restoredGroup.File.Cluster))];
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw dataDirectory.ToStorageException(dataDirectory.Root.Path, error);
        }
    }

    public void Store(IEnumerable<Guid> ids)
    {
        _pendingText = string.Join(' ', ids) + "\n";
        _changeSignal.Set();
    }

    public async Task StopAsync()
    {
        _isStopping = true;
        _changeSignal.Set();
        if (_isStarted)
            await _stoppedSignal.WaitAsync(ShutdownTimeout).ConfigureAwait(false);
    }

    private async Task WriteChangesAsync(string? storedText)
    {
        var isLast = false;
        var hasFailed = false;
        while (!isLast)
        {
            await _changeSignal.WaitAsync(hasFailed ? RetryDelay : Timeout.InfiniteTimeSpan).ConfigureAwait(false);
            isLast = _isStopping;
            if (_pendingText is not { } text || text == storedText)
                continue;
            try
            {
                await dataDirectory.Workers.RunAsync(() => TextFile.WriteText(dataDirectory.Root, Name, text)).ConfigureAwait(false);
                storedText = text;
                hasFailed = false;
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                if (!hasFailed)
                    DefinitionsLog.ClusterIdNotStored(context.Logger, error, dataDirectory.Root.Path);
                hasFailed = true;
            }
        }

        _stoppedSignal.Set();
    }
}
