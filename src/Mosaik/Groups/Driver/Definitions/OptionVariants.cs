using Mosaik.Discovery;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>
/// Recognizes the stored data of an application's group that has the same key and signature, but other options. Thread-safe.
/// </summary>
/// <remarks>
/// A group's directory records <see cref="Identity"/>. Backups and old directories record only hashes that include the
/// options, so <see cref="Enumerate"/> computes those hashes for the likely earlier options.
/// </remarks>
internal sealed class OptionVariants(GroupKey key, UniqueId signature, IStateSync sync, DatumFormat format, GroupOptions options)
{
    /// <summary>A fingerprint of only the key and the signature.</summary>
    public UniqueId Identity => key.Secret.Hashed().Derive("identity").Derive(signature);

    /// <summary>The family that the group has when it is registered with the .NET host.</summary>
    public UniqueId HostedFamily { get; } = GroupDefinition.GetHostedFamily(key, signature);

    /// <summary>
    /// Lists the group's family and its id without safety for each combination of <c>RepeatableCalls</c>, <c>AgreesOnTime</c> and the
    /// catch-up method, with the current and with the default heartbeat options and ticket validators.
    /// </summary>
    public List<(UniqueId Family, GroupId IdWithoutSafety)> Enumerate()
    {
        var repeatable = signature.Derive(CallEnvelope.Signature);
        UniqueId[] signatures = [signature, repeatable, signature.Derive(AgreedClock.Signature), repeatable.Derive(AgreedClock.Signature)];
        ConsensusOptions[] consensusOptions = [options.Consensus, new()];
        IEnumerable<ITicketValidator>[] validatorLists = [options.Tickets, []];
        var machineName = format.WireName ?? (sync as SnapshotSync)?.MachineName ?? ((LogReplaySync)sync).MachineName;
        var syncSignatures = GetSyncSignatures(machineName: "").Zip(GetSyncSignatures(machineName)).ToList();
        return
        [
            .. from machineSignature in signatures
               from syncSignature in syncSignatures
               from consensus in consensusOptions
               from validators in validatorLists
               let familyBaseId = GroupIdentity.ComputeId(key, consensus, machineSignature, syncSignature.First, validators, Safety.Available)
               let id = GroupIdentity.ComputeId(key, consensus, machineSignature, syncSignature.Second, validators, Safety.Available)
               select (GroupDefinition.GetGroupFamily(familyBaseId), id),
        ];
    }

    private UniqueId[] GetSyncSignatures(string machineName)
    {
        var replay = new LogReplaySync(typeof(NoOp)) { MachineName = machineName };
        var snapshots = new SnapshotSync(typeof(NoOp)) { MachineName = machineName }.Signature;
        var current = MachineFormat.WithMachineName(sync, machineName).Signature;
        return [current, replay.Signature, snapshots, snapshots.Derive(TransferStore.CustomTransferLabel), snapshots.Derive(TransferStore.TypedStateLabel)];
    }
}
