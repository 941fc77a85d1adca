# A script takes the index of a change from the fourth column, and shows that change.
dev
concord kv put shop/timeout 30
index=$(concord history -kind=key | awk '/ shop\/timeout / {print $4}')
concord history show "$index" | grep -x '+30'
