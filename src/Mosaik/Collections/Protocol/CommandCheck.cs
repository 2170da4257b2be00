namespace Mosaik.Collections.Protocol;

/// <summary>
/// Prepares commands whose keys or priorities mean more than the bytes that replicas compare (docs/guides/collections.md#key-and-value-types).
/// One instance prepares a series of commands that will be applied to one state.
/// </summary>
/// <param name="core">A scratch state machine, which knows where a command has its keys and priorities.</param>
/// <param name="removeTag">The tag of the command that removes keys.</param>
/// <param name="state">The state before the commands.</param>
/// <param name="keys">The forms of the keys, or null if each key has only one.</param>
/// <param name="findPriorityProblem">Returns why a priority would be misordered. It is null if none can be.</param>
internal sealed class CommandCheck(
    CollectionCore core, uint removeTag, CollectionState state, IKeyForms? keys, Func<ReadOnlyMemory<byte>, string?>? findPriorityProblem)
{
    // The form in which the earlier commands have added each key, by its normalized bytes.
    private readonly Dictionary<byte[], byte[]> _newKeys = new(EncodedKeyComparer.Instance);

    /// <summary>Returns a factory of checks, or null if the types need none.</summary>
    public static Func<CollectionState, CommandCheck>? CreateFactory(
        Func<CollectionCore> createCore, uint removeTag, IKeyForms? keys, Func<CollectionState, Func<ReadOnlyMemory<byte>, string?>>? priorities = null) =>
        keys is null && priorities is null ? null : state => new(createCore(), removeTag, state, keys, priorities?.Invoke(state));

    /// <summary>Gives each key of a command the form that the collection already has, and returns why the command would give a wrong result, or null.</summary>
    /// <remarks>A new key keeps its form, so that Rust nodes and nodes of 0.3 find it as the application has written it.</remarks>
    public string? Prepare(ReadOnlyMemory<byte> command, out byte[] prepared, bool isApplied = false)
    {
        string? problem = null;
        var isRemoval = command.Span[0] == removeTag;
        prepared = core.ConvertKeys(command, ChooseForm, priority => problem ??= findPriorityProblem?.Invoke(priority));
        return problem;

        byte[] ChooseForm(ReadOnlyMemory<byte> key)
        {
            if (keys is null)
                return key.ToArray();
            var stored = state.FindForms(keys, key.Span);
            var exact = stored.Find(item => item.KeyBytes.SequenceEqual(key.Span));
            if (stored.Count > 1 && !(isRemoval && (isApplied || exact is not null)))
            {
                problem ??= "The collection has equal keys whose decimals have different scales, or whose times have different kinds. "
                    + "Remove all but one of them, with the keys that enumerating the collection returns";
            }

            if (stored.Count > 0)
                return (exact ?? stored[0]).KeyBytes.ToArray();
            var normalized = keys.Normalize(key.Span);
            return _newKeys.GetValueOrDefault(normalized) ?? (_newKeys[normalized] = key.ToArray());
        }
    }
}
