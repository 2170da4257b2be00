using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <content>Chooses the format of a collection's values. Existing data outranks the default (docs/protocol/definitions.md#stored-formats).</content>
public sealed partial class NetworkCollections
{
    /// <summary>Returns the codec with which a collection is opened, and the means to change it if peers or a backup have the other format.</summary>
    private (ValueCodec<T> Codec, CollectionFormatSwitch? Switch) ChooseCodec<T>(
        CollectionKind kind, StoreId store, CollectionOptions? options, Type[] types, Func<StoreId, DatumFormat?, ValueCodec<T>> createCodec)
    {
        options ??= new CollectionOptions();
        if (_context.IsFormatChosen || options is not { Format: null, TypeNames: null, DisablesExtensions: false })
            return (createCodec(store, options.Format), null);
        options.Validate();
        kind = kind with { Options = options };
        var choice = new FormatChoice(_context.DefaultFormat, options.ExplicitSafety, format => Describe(GetTypeNames(types, format)));

        // A migration that changes only the format has its source where the target's postcard data would be.
        var excludedId = options.Migration is { } migration && migration.Source == store && migration.SourceTypes.Length == types.Length
            ? Describe(GetTypeNames(migration.SourceTypes, DatumFormat.Postcard)).Id
            : options.MigrationTargetId;
        var family = GroupDefinition.GetCollectionFamily(GroupKey.FromName(store, options.Secret));
        var codec = createCodec(store, choice.ChooseAtOpening(_context.Definitions.FindLocalGroups(family), excludedId));

        // A migration names the record of its progress after the ids of both sides, so they must not change.
        return (codec, new(choice, codec, format => createCodec(store, format)) { IsFinal = options is not { Migration: null, KeepsSettings: false } });

        (GroupId Id, string Label) Describe(string[] typeNames) => (kind.ComputeBaseId(store, typeNames, options), kind.FormatLabel(store, typeNames));
    }
}
