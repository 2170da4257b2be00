using Mosaik.Collections;

namespace Mosaik.Simulation.Applications;

/// <summary>The shop's database. Each order transfers one unit between two tables, and takes a unique coupon from the coupon's previous holder.</summary>
internal sealed class ShopDatabase : Database
{
    private const int Accounts = 2, Coupons = 5;

    private readonly Table<int, int> _wallets, _revenue;
    private readonly Table<int, Receipt> _receipts;
    private readonly UniqueIndex<int?, int, Receipt> _receiptByCoupon;

    public ShopDatabase(DatabaseSchema schema, CollectionMigration? giftMigration)
        : base(schema)
    {
        Orders = schema.Table<int, string>("orders");
        Gifts = giftMigration is null ? null : schema.Table<int, string>("gifts", new() { Migration = giftMigration });
        (_wallets, _revenue) = (schema.Table<int, int>("wallets"), schema.Table<int, int>("revenue"));
        _receipts = schema.Table<int, Receipt>("receipts");
        _receiptByCoupon = schema.UniqueIndex(_receipts, receipt => receipt.Coupon);
    }

    public Table<int, string> Orders { get; }

    /// <summary>The gifts, or null in the release that keeps them in a standalone table.</summary>
    public Table<int, string>? Gifts { get; }

    public void AddOrder(DatabaseTransaction transaction, int number)
    {
        var (account, coupon) = (number % Accounts, number % Coupons);
        transaction.Set(Orders, number, ShopPod.Paid);
        transaction.Set(_wallets, account, (transaction.Find(_wallets, account)?.Value ?? 0) - 1);
        transaction.Set(_revenue, account, (transaction.Find(_revenue, account)?.Value ?? 0) + 1);
        if (transaction.Find(_receiptByCoupon, coupon) is { } holder)
            transaction.Set(_receipts, holder.Key, new Receipt(null));
        transaction.Set(_receipts, number, new Receipt(coupon));
    }

    /// <summary>Describes how the tables and the index of the local replica disagree, or returns null.</summary>
    public string? FindInconsistency()
    {
        var snapshot = Snapshot();
        var orders = snapshot.Of(Orders).Select(static row => row.Key).Where(static number => number >= 0).ToList();
        var (spent, earned) = (-snapshot.Of(_wallets).Sum(static row => row.Value), snapshot.Of(_revenue).Sum(static row => row.Value));
        var receipts = snapshot.Of(_receipts).Select(static row => (row.Key, row.Value.Coupon)).ToList();
        var isConsistent = spent == orders.Count && earned == orders.Count && receipts.Select(static row => row.Key).SequenceEqual(orders)
            && receipts.Count(static row => row.Coupon is not null) == orders.DistinctBy(static number => number % Coupons).Count()
            && receipts.OrderBy(static row => row.Coupon).SequenceEqual(snapshot.Of(_receiptByCoupon).Select(static row => (row.Key, row.Value.Coupon)));
        return isConsistent ? null : $"orders {string.Join(' ', orders)}, spent {spent}, earned {earned}, receipts {string.Join(' ', receipts)}";
    }

    internal sealed record Receipt(int? Coupon);
}
