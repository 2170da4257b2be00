using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Tickets.Tdx;

/// <summary>
/// Identifies the software in an Intel TDX confidential VM, so that a <see cref="TdxValidator"/> can reject nodes that run anything else. TDX
/// records hashes ("measurements") of that software in five registers. Each property holds one register as 96 hexadecimal digits.
/// <para>A node's signed report (<see cref="TdxQuote"/>) has all five. In a validator, null (the default) accepts any value. For example,
/// <c>Baseline = new() { Mrtd = firmwareHash }</c> requires that firmware but allows any kernel.</para>
/// </summary>
public sealed record TdxMeasurements
{
    internal const int RegisterLength = 48; // bytes in a SHA-384 hash

    /// <summary>The build-time measurement register (MRTD): the hash of the VM's initial image, which is its firmware.</summary>
    public string? Mrtd { get; init => field = ValidateRegister(value, nameof(Mrtd)); }

    /// <summary>Runtime measurement register 0 (RTMR0), which usually covers the firmware configuration.</summary>
    public string? Rtmr0 { get; init => field = ValidateRegister(value, nameof(Rtmr0)); }

    /// <summary>Runtime measurement register 1 (RTMR1), which usually covers the kernel.</summary>
    public string? Rtmr1 { get; init => field = ValidateRegister(value, nameof(Rtmr1)); }

    /// <summary>Runtime measurement register 2 (RTMR2), which usually covers the kernel command line and the initial file system.</summary>
    public string? Rtmr2 { get; init => field = ValidateRegister(value, nameof(Rtmr2)); }

    /// <summary>Runtime measurement register 3 (RTMR3), which covers data that the application chooses.</summary>
    public string? Rtmr3 { get; init => field = ValidateRegister(value, nameof(Rtmr3)); }

    // A fingerprint of these requirements, not a digital signature. It becomes part of group ids, so it must match Rust mosaik's. The protocol
    // (docs/protocol/tickets.md) fixes the hash chain below, and the filler for each null register: a null MRTD is hashed as 48 bytes of value 9.
    internal UniqueId Signature => Registers.Aggregate(
        UniqueId.From("mosaik.tee.tdx.measurements-criteria.v1"),
        static (id, register) => id.Derive(
            register.Value is { } value ? Convert.FromHexString(value) : Enumerable.Repeat(register.Filler, RegisterLength).ToArray()));

    private (string Name, string? Value, byte Filler)[] Registers =>
        [("MRTD", Mrtd, 9), ("RTMR0", Rtmr0, 1), ("RTMR1", Rtmr1, 2), ("RTMR2", Rtmr2, 3), ("RTMR3", Rtmr3, 4)];

    /// <summary>Checks a node's registers against those set here. Returns its first wrong one, such as "RTMR1 3fa0...", or null if none.</summary>
    internal string? FindMismatch(TdxMeasurements actual) => Registers.Zip(actual.Registers, static (own, other) => (Required: own, Actual: other))
        .Where(static pair => pair.Required.Value is not null && pair.Required.Value != pair.Actual.Value)
        .Select(static pair => $"{pair.Actual.Name} {pair.Actual.Value}").FirstOrDefault();

    private static string? ValidateRegister(string? value, string property)
    {
        var isValid = value is null || (value.Length == 2 * RegisterLength && value.All(char.IsAsciiHexDigit));
        OptionCheck.Require(isValid, property, "must be 96 hexadecimal digits");
        return value?.ToLowerInvariant();
    }
}
