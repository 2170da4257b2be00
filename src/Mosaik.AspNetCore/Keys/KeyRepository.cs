using System.Text;
using System.Xml;
using System.Xml.Linq;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.AspNetCore.DataProtection.Repositories;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Mosaik.Collections;
using Mosaik.Hosting;
using Mosaik.Hosting.Driver;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.AspNetCore.Keys;

/// <summary>
/// Stores Data Protection keys and revocations in a replicated map. Each element is stored under the hash of its XML, so writes never
/// overwrite each other.
/// </summary>
/// <remarks>
/// Servers that find the key ring empty race to create the map entry <c>first</c>. The losers discard their own keys and use the winner's
/// key. The winner also stores its key under the hash. If two separately bootstrapped maps are merged later, the first key of each map
/// therefore survives.
/// <para>
/// The application may have keys in a previous repository. With <c>ImportExistingKeys</c>, <see cref="MigratingKeyRepository"/> uses both
/// repositories and calls <see cref="Import"/>. Without it, this class imports the previous keys itself, but only while the map is empty.
/// </para>
/// </remarks>
internal sealed partial class KeyRepository(IServiceProvider provider, string name, Func<CollectionOptions, CollectionOptions>? configure)
    : IDeletableXmlRepository, IHostedLifecycleService, IAsyncDisposable, IDisposable
{
    private const string FirstKeyEntryName = "first";

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    private readonly Lock _lock = new();
    private readonly ILogger _logger = provider.Logger;
    private volatile Map<string, string>? _map;
    private volatile MapSnapshot<string, string>? _lastEntries;
    private CancellationTokenSource _changeSource = new();
    private Task _watchTask = Task.CompletedTask;
    private Task _importTask = Task.CompletedTask;
    private TimeSpan _keyWaitTimeout;
    private volatile bool _wasEmptyAtLastRead;
    private bool _hasLoggedPreviousKeys;

    /// <summary>A token that is cancelled when the keys next change.</summary>
    public CancellationToken ChangeToken => Volatile.Read(ref _changeSource).Token;

    /// <summary>Changes with the keys. Includes the map's revision, because the token is replaced later, on the thread pool.</summary>
    public (CancellationToken, Revision) Version => (ChangeToken, _map?.Revision ?? default);

    /// <summary>The repository that the application had configured before it called <c>PersistKeysToMosaik</c>, if any.</summary>
    public IXmlRepository? PreviousRepository { get; set; }

    /// <summary>Opened lazily, because opening reads the Data Protection options, which refer to this repository.</summary>
    private Map<string, string> Map
    {
        get
        {
            lock (_lock)
                return _map ??= Open();
        }
    }

    /// <summary>Whether the map has entries. Checks the revision first, because reading a map that has no state yet logs a warning.</summary>
    private bool HasKeys => Map.Revision != default && Entries.Count > 0;

    /// <summary>
    /// The current entries. If the map fails or is suspended, for example by a disk error, its last entries are used, so that users stay
    /// logged in.
    /// </summary>
    private MapSnapshot<string, string> Entries
    {
        get
        {
            try
            {
                return Map.Snapshot();
            }
            catch (MosaikException error) when (error is CollectionClosedException or CollectionOfflineException
                && _lastEntries is { Count: > 0 } lastEntries)
            {
                return lastEntries;
            }
        }
    }

    private KeyManagementOptions ManagementOptions => provider.GetRequiredService<IOptions<KeyManagementOptions>>().Value;

    /// <summary>
    /// Returns all keys and revocations. Keys loaded from the local disk are returned even while the map is offline. If the map is empty,
    /// the method waits for it to come online, because this server could otherwise create a second key ring.
    /// </summary>
    public IReadOnlyCollection<XElement> GetAllElements()
    {
        try
        {
            NodeWork.Block(WaitForKeysAsync);
        }
        catch (KeysUnavailableException)
        {
            if (ImportPreviousKeys() is { } fallbackKeys)
                return fallbackKeys;
            throw;
        }

        var entries = Entries;
        if (entries.Count == 0 && ImportPreviousKeys() is { } adoptedKeys)
            return adoptedKeys;
        _wasEmptyAtLastRead = entries.Count == 0;
        return [.. ParseElements(entries).Select(static e => e.Element)];
    }

    /// <summary>The elements that this server has, without waiting for the map.</summary>
    public IEnumerable<XElement> GetLocalElements() => HasKeys ? ParseElements(Entries).Select(static e => e.Element) : [];

    /// <summary>
    /// Copies the elements that the map lacks, in the background and as soon as the map is online. The copy is logged as a migration, unless
    /// this server has just created the elements (<paramref name="areNew"/>).
    /// </summary>
    public void Import(IEnumerable<XElement> elements, bool areNew)
    {
        var map = Map;
        var copies = elements.Select(static element => new XElement(element)).ToArray();
        EnqueueAfterImports(() => ImportAsync(map, copies, areNew));
    }

    /// <summary>
    /// Logs a warning in the background if the map has no keys. The check is queued with the imports, so it runs before Data Protection's
    /// newly created key is added to the map.
    /// </summary>
    public void WarnIfNothingWasImported(IXmlRepository previousRepository) => EnqueueAfterImports(async () =>
    {
        try
        {
            if (!await TryWaitForKeysAsync().ConfigureAwait(false))
                NothingToImport(_logger, Describe(previousRepository), name);
        }
        catch (Exception error) when (error is MosaikException or ObjectDisposedException)
        {
            // The host is stopping, or the map has failed or is suspended. The map logs its own failures.
        }
    });

    /// <summary>Cancels <see cref="ChangeToken"/>. The old token source is not disposed: key rings hold its token, and it has no timer.</summary>
    public void NotifyChanged() => Interlocked.Exchange(ref _changeSource, new CancellationTokenSource()).Cancel();

    public void StoreElement(XElement element, string friendlyName)
    {
        ArgumentNullException.ThrowIfNull(element);
        var isFirst = _wasEmptyAtLastRead && element.Name == "key" && ManagementOptions.AutoGenerateKeys;
        NodeWork.Block(() => StoreAsync(element.ToString(SaveOptions.DisableFormatting), isFirst));
        _wasEmptyAtLastRead = false;
        NotifyChanged();
    }

    public bool DeleteElements(Action<IReadOnlyCollection<IDeletableElement>> chooseElements)
    {
        ArgumentNullException.ThrowIfNull(chooseElements);
        var entries = Entries;
        var elements = ParseElements(entries);
        chooseElements(elements);

        // One atomic removal satisfies any requested deletion order.
        var textsToDelete = elements.Where(static e => e.DeletionOrder is not null).Select(static e => e.Text).ToHashSet(StringComparer.Ordinal);
        NodeWork.Block(() => Map.RemoveManyAsync(entries.Where(e => textsToDelete.Contains(e.Value)).Select(static e => e.Key)).AsTask());
        NotifyChanged();
        return true;
    }

    /// <summary>Opens the map before Data Protection's hosted service starts, because that service would only log a configuration error.</summary>
    public Task StartingAsync(CancellationToken cancellationToken)
    {
        _ = Map;
        if (ManagementOptions.XmlRepository is { } activeRepository and not (KeyRepository or MigratingKeyRepository))
            Overridden(_logger, Describe(activeRepository), name);
        return Task.CompletedTask;
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public void Dispose() => NodeWork.Block(() => DisposeAsync().AsTask());

    public async ValueTask DisposeAsync()
    {
        if (_map is not null)
            await _map.DisposeAsync().ConfigureAwait(false);
        await _importTask.ConfigureAwait(false);
        await _watchTask.ConfigureAwait(false);
    }

    private Map<string, string> Open()
    {
        var network = provider.RequireNode(nameof(MosaikDataProtectionExtensions.PersistKeysToMosaik));
        var starter = provider.GetRequiredKeyedService<NodeStarter>(MosaikBuilder.RootSection);
        var options = MosaikBuilder.ReadCollectionOptions(starter, name, configure);
        if (network.Options is { DataDirectory: null, UsesMachineDirectory: false } && options.IsStored is true or null && !provider.IsDesignTime)
        {
            throw starter.Section.CreateException("DataDirectory", "is missing. Data Protection keys must be persisted, or a restart of all servers signs out "
                + $"all users. Set a data directory or, if that is acceptable, set Mosaik:Collections:{name}:IsStored to false");
        }

        if (starter.Options?.Key is null && options is { Secret: null, Tickets.Count: 0 } && ManagementOptions.XmlEncryptor is null)
        {
            throw starter.Section.CreateException("Key", "is missing. Anyone who knows the network name could read the Data Protection keys and forge "
                + $"cookies. Set a network key, set Mosaik:Collections:{name}:Secret, or call ProtectKeysWithCertificate");
        }

        // AllowsEarlyReads makes the keys on the local disk readable before the map is online.
        var map = network.Collections.Map<string, string>(
            name, options with { Format = options.Format ?? DatumFormat.Postcard, AllowsEarlyReads = true });
        map.SharedInstance.Group.ExcludeFromPointInTimeRestore(); // a point-in-time restore must keep the newest key, which may protect external data
        _keyWaitTimeout = options.WriteTimeout;
        _watchTask = TaskScheduler.Default.StartApplicationCode(() => WatchAsync(map));
        return map;
    }

    /// <summary>
    /// Initializes an empty map with the keys of <see cref="PreviousRepository"/>, so that users stay signed in even if the application did
    /// not call ImportExistingKeys. The previous repository is never written, and is no longer read once the map has keys.
    /// </summary>
    /// <returns>The previous repository's elements. Null if it has no key, or if this is not the active repository.</returns>
    /// <exception cref="KeysUnavailableException">The previous repository cannot be read.</exception>
    private IReadOnlyCollection<XElement>? ImportPreviousKeys()
    {
        if (PreviousRepository is not { } previousRepository || ManagementOptions.XmlRepository != this)
            return null;
        try
        {
            var elements = previousRepository.GetAllElements();
            if (!elements.Any(static element => element.Name == "key"))
                return null;
            if (!Interlocked.Exchange(ref _hasLoggedPreviousKeys, true))
                Adopted(_logger, Describe(previousRepository), name);
            Import(elements, areNew: false);
            return elements;
        }
        catch (Exception error)
        {
            NotAdopted(_logger, error, Describe(previousRepository), name);

            // An empty key ring would get a new key, after which the previous keys would never be imported.
            throw new KeysUnavailableException(
                $"The map \"{name}\" has no Data Protection keys, and {Describe(previousRepository)} cannot be read. Restore it, or remove the call that configures it.", error);
        }
    }

    private async Task WaitForKeysAsync()
    {
        var (map, startedAt) = (Map, TimeProvider.System.GetTimestamp());
        while (!HasKeys && !map.When.Online().IsMet)
        {
            // While the first release that uses the map rolls out, too few replicas have opened it to elect a leader. Fail fast, because
            // waiting would block the host's startup, and afterwards one thread per request.
            if (map.IsAwaitingReplicas || provider.TestCluster is { IsAwaitingReplicas: true })
                throw new KeysUnavailableException($"The map \"{name}\" has no Data Protection keys, because too few replicas have opened it: {map.MissingVoters}.");
            if (TimeProvider.System.GetElapsedTime(startedAt) >= _keyWaitTimeout)
                throw new TimeoutException($"The map \"{name}\" contains no Data Protection keys and has had no leader for {_keyWaitTimeout}. {map.MissingVoters}".TrimEnd());
            using var pollTimeout = new CancellationTokenSource(PollInterval, TimeProvider.System);
            try
            {
                await map.When.Online().WaitAsync(pollTimeout.Token).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (pollTimeout.IsCancellationRequested)
            {
                // The map is still offline, but it may have loaded keys from the disk.
            }
        }
    }

    /// <summary>
    /// Waits for the map's keys and returns whether there are any. Returns false immediately if too few replicas have opened the map,
    /// because users are already being signed out and the warning must not wait.
    /// </summary>
    private async Task<bool> TryWaitForKeysAsync()
    {
        try
        {
            await WaitForKeysAsync().ConfigureAwait(false);
            return HasKeys;
        }
        catch (Exception error) when (error is KeysUnavailableException or TimeoutException)
        {
            return false;
        }
    }

    private void EnqueueAfterImports(Func<Task> step)
    {
        lock (_lock)
        {
            var previousImport = _importTask;
            _importTask = TaskScheduler.Default.StartApplicationCode(async () =>
            {
                await previousImport.ConfigureAwait(false);
                await step().ConfigureAwait(false);
            });
        }
    }

    private async Task StoreAsync(string text, bool isFirst)
    {
        if (isFirst && !await Map.TryCompareExchangeAsync(FirstKeyEntryName, default, text).ConfigureAwait(false))
            return; // another server has created the first key
        await Map.SetAsync(ComputeHash(text), text).ConfigureAwait(false);
    }

    private List<DeletableElement> ParseElements(MapSnapshot<string, string> entries)
    {
        var elements = new List<DeletableElement>();
        foreach (var (key, text) in entries.DistinctBy(static e => e.Value, StringComparer.Ordinal))
        {
            try
            {
                elements.Add(new DeletableElement(text, XElement.Parse(text)));
            }
            catch (XmlException e)
            {
                InvalidXml(_logger, name, key, e.LinePosition); // the exception's message may quote a secret
            }
        }

        return elements;
    }

    private async Task WatchAsync(Map<string, string> map)
    {
        try
        {
            await foreach (var update in map.WatchAsync().ConfigureAwait(false))
            {
                _lastEntries = update.Snapshot;
                if (update.Changes.Count > 0)
                    NotifyChanged();
            }
        }
        catch (NetworkClosedException)
        {
            // The host is stopping, or the map has failed and logs the failure itself. The last known keys stay in use.
        }
    }

    private async Task ImportAsync(Map<string, string> map, XElement[] elements, bool areNew)
    {
        while (true)
        {
            try
            {
                await map.When.Online().WaitAsync().ConfigureAwait(false);
                var storedIdentities = GetLocalElements().Select(MigratingKeyRepository.GetIdentity);
                var missingTexts = elements.ExceptBy(storedIdentities, MigratingKeyRepository.GetIdentity, StringComparer.Ordinal)
                    .Select(static element => element.ToString(SaveOptions.DisableFormatting)).ToList();
                if (missingTexts.Count == 0)
                    return;

                // Write all elements atomically, so that no server sees a revoked key without its revocation.
                await map.SetManyAsync(missingTexts.Select(static text => KeyValuePair.Create(ComputeHash(text), text))).ConfigureAwait(false);
                if (!areNew)
                    Imported(_logger, missingTexts.Count, name);
                return;
            }
            catch (Exception error) when (error is NetworkClosedException or ObjectDisposedException)
            {
                return; // the host is stopping or the map has failed; the import is repeated at the next startup
            }
            catch (MosaikException error)
            {
                ImportFailed(_logger, error, name);
                if (!error.IsTransient)
                    return;
                await new Signal().WaitAsync(TimeSpan.FromSeconds(1)).ConfigureAwait(false); // a delay: the signal is never set
            }
        }
    }

    private static string Describe(IXmlRepository repository) =>
        repository is FileSystemXmlRepository files ? $"the directory {files.Directory.FullName}" : repository.GetType().Name;

    private static string ComputeHash(string text) => Convert.ToHexStringLower(Primitives.UniqueId.Hash(Encoding.UTF8.GetBytes(text)).AsSpan());

    [LoggerMessage(7303, LogLevel.Information, "Copied {Count} Data Protection keys and revocations from the previous repository to the map \"{Map}\".")]
    private static partial void Imported(ILogger logger, int count, string map);

    [LoggerMessage(7304, LogLevel.Warning,
        "Data Protection keys could not be copied to the map \"{Map}\". They remain in use from the previous repository, so keep ImportExistingKeys.")]
    private static partial void ImportFailed(ILogger logger, Exception error, string map);

    [LoggerMessage(7305, LogLevel.Warning,
        "ImportExistingKeys found no Data Protection keys in {Repository}, and this server has none in the map \"{Map}\". Data that was protected "
        + "with earlier keys, such as cookies, cannot be read. Check the location of the previous repository, or remove ImportExistingKeys if "
        + "there are no earlier keys.")]
    private static partial void NothingToImport(ILogger logger, string repository, string map);

    [LoggerMessage(7306, LogLevel.Warning,
        "Data Protection keeps its keys in {Repository} and not in the map \"{Map}\", because that repository was configured after "
        + "PersistKeysToMosaik. Removing it would make existing cookies and other protected data unreadable. Add ImportExistingKeys() to copy "
        + "its keys to the map.")]
    private static partial void Overridden(ILogger logger, string repository, string map);

    [LoggerMessage(7307, LogLevel.Warning,
        "PersistKeysToMosaik overrides {Repository}, whose keys are copied to the empty map \"{Map}\". Later keys and revocations are not "
        + "exchanged with that repository, so a rollback may sign out users. Add ImportExistingKeys() to use both during the migration.")]
    private static partial void Adopted(ILogger logger, string repository, string map);

    [LoggerMessage(7308, LogLevel.Error,
        "PersistKeysToMosaik overrides {Repository}, which cannot be read, so the map \"{Map}\" stays empty, and no data can be protected. "
        + "Restore that repository. To abandon its keys, remove the call that configures it.")]
    private static partial void NotAdopted(ILogger logger, Exception error, string repository, string map);

    [LoggerMessage(7203, LogLevel.Warning,
        "Entry {Key} of the map \"{Map}\" is not valid XML (error at position {Position}). "
        + "It is excluded from the Data Protection key ring.", EventName = "NoXml")]
    private static partial void InvalidXml(ILogger logger, string map, string key, int position);

    private sealed class DeletableElement(string text, XElement element) : IDeletableElement
    {
        public string Text => text;

        public XElement Element => element;

        public int? DeletionOrder { get; set; }
    }
}
